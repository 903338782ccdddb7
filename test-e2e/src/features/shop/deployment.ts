// A production-like deployment of the shop: a secured cluster, a database, and services that run from a copy of their
// sources.
import { copyFileSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { NodeProgram } from '@millrace/chaos'
import { type Service, SERVICE_NAMES } from '../../../../examples/shop/src/layout.ts'
import { query } from '../../../../examples/shop/src/run/database.ts'
import type { Program } from '../../../../examples/shop/src/run/program.ts'
import { Shop } from '../../../../examples/shop/src/shop.ts'
import type { Facts, Verdict } from '../../../../examples/shop/src/verdict/judge.ts'
import type { Payment } from '../../../../examples/shop/src/verdict/ledger.ts'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { ADMIN_CONFIG, type Load, Site } from '../manual/site.ts'
import { Wallet, WALLET_SERVICES, type WalletService } from './wallet.ts'

const EXAMPLE = join(import.meta.dirname, '../../../../examples/shop')
const ORDERS_PER_SECOND = 10
/** How many new orders and e-mails are needed for the shop to count as working. */
const PROGRESS = 10
/** A timeout that only detects hangs, and is generous enough for a busy machine. */
export const TIMEOUT_MS = 180_000
/** The ID of each cluster's spare node, which is not started initially. */
export const SPARE = 4

/**
 * Returns a payment that was made after its deadline. The checks accept such an order with or without a payment
 * reminder.
 */
export function latePayment(orderId: string): Payment {
  return { orderId, invoicedAt: 0, paidAt: Infinity }
}

export type AnyService = Service | WalletService

export interface ShopSite {
  readonly site: Site
  /** The comma-separated schema registry URLs of all nodes. */
  readonly registryUrl: string
}

/** Starts three nodes that require TLS, SCRAM and ACLs. A local directory stands in for their object storage bucket. */
function openSite(settings: (id: number) => readonly string[], program?: NodeProgram): Promise<Site> {
  return Site.open({
    later: 1,
    security: 'required',
    cut: false,
    ...(program !== undefined && { program }),
    settings: ({ id }, directory) => {
      const bucket = join(directory, 'bucket')
      mkdirSync(bucket, { recursive: true })
      // Shorten the cluster's lease on the bucket, because a restore must wait for the lost cluster's lease to expire.
      return [`remote.log.storage.url=${pathToFileURL(bucket).href}`, 'remote.log.owner.lease.ms=8000', ...settings(id)]
    },
  })
}

/** The last release does not know schema validation. Its events enable it once the upgrade is finalized. */
function removeValidation(clusterFile: string): void {
  const settings = /^ +configs:\n(?: +\S*schema\.validation\S*: .*\n)+/gm
  writeFileSync(clusterFile, readFileSync(clusterFile, 'utf8').replaceAll(settings, ''))
}

/** Reserves an address for the schema registry in each node. */
export async function registryListeners(): Promise<{ listenerOf: (id: number) => string; registryUrl: string }> {
  const listeners = (await freePorts(SPARE)).map((port) => `127.0.0.1:${port}`)
  return {
    listenerOf: (id) => listeners[id - 1] as string,
    registryUrl: listeners.map((listener) => `https://${listener}`).join(),
  }
}

/** Resolves when `isTrue` returns true. An error counts as false. */
export async function until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
  await waitFor(what, TIMEOUT_MS, async () => (await isTrue()) || null, 200)
}

export class Deployment implements Load {
  readonly shop: Shop
  /** The directory with the ledger and with each service's properties file and log. */
  readonly directory: string
  /**
   * Applied to the collected data before it is checked, to allow for the losses expected from a failover or restore.
   */
  amend = (facts: Facts): Facts => facts
  /** Reports the progress of an event that has many steps. */
  tell: (line: string) => void = () => undefined
  #current: ShopSite
  #wallet: Wallet | null = null
  readonly #sites: Site[]

  private constructor(shop: Shop, directory: string, first: ShopSite) {
    this.shop = shop
    this.directory = directory
    this.#current = first
    this.#sites = [first.site]
    first.site.load = this
  }

  /** Starts the nodes and the services. The nodes run this checkout unless `program` is given. */
  static async open(databaseUrl: string, program?: NodeProgram): Promise<Deployment> {
    const { listenerOf, registryUrl } = await registryListeners()
    const site = await openSite((id) => [`schema.registry.listener=${listenerOf(id)}`], program)
    const directory = mkdtempSync(join(tmpdir(), 'millrace-shop-events-'))
    try {
      const [sources, adminConfig] = [join(directory, 'src'), join(directory, 'admin.properties')]
      cpSync(join(EXAMPLE, 'src'), sources, { recursive: true })
      if (program !== undefined) removeValidation(join(sources, 'cluster.yaml'))
      copyFileSync(join(EXAMPLE, 'package.json'), join(directory, 'package.json'))
      symlinkSync(join(EXAMPLE, 'node_modules'), join(directory, 'node_modules'))
      copyFileSync(site.file(ADMIN_CONFIG), adminConfig)
      const options = { directory, sources, adminConfig, registryUrl, databaseUrl }
      const shop = await Shop.open({ ...options, ordersPerSecond: ORDERS_PER_SECOND })
      const deployment = new Deployment(shop, directory, { site, registryUrl })
      shop.start()
      return deployment
    } catch (error) {
      await site.close()
      rmSync(directory, { recursive: true })
      throw error
    }
  }

  get site(): Site {
    return this.#current.site
  }

  get registryUrl(): string {
    return this.#current.registryUrl
  }

  /** The directories with the logs of the services and the nodes. */
  get directories(): string[] {
    return [this.directory, ...this.#sites.map(({ cluster }) => cluster.directory)]
  }

  get services(): readonly AnyService[] {
    return [...SERVICE_NAMES, ...(this.#wallet === null ? [] : WALLET_SERVICES)]
  }

  /** Starts another cluster. It is stopped when this deployment is closed. */
  async addSite(settings: readonly string[]): Promise<Site> {
    const site = await openSite(() => settings)
    this.#sites.push(site)
    return site
  }

  /** Starts the wallet beside the shop. From then on, it is part of each check. */
  async addWallet(): Promise<void> {
    const { directory, site, registryUrl, shop } = this
    this.#wallet = await Wallet.open({ directory, client: site.client, registryUrl, databaseUrl: shop.databaseUrl })
  }

  /** Makes later events and checks use this cluster. The services are not moved. */
  switchTo(next: ShopSite): void {
    this.#current = next
    next.site.load = this
    copyFileSync(next.site.file(ADMIN_CONFIG), join(this.directory, 'admin.properties'))
  }

  async topics(): Promise<readonly string[]> {
    return (await this.site.client.admin.listTopics()).map(({ name }) => name)
  }

  /** Resolves when new orders have been placed, billed and confirmed by e-mail, and new deposits have been counted. */
  async more(): Promise<void> {
    const [{ shop }, wallet] = [this, this.#wallet]
    const deposited = wallet?.deposits.length ?? 0
    const [before, placed] = [new Set(shop.ledger.orders().map(({ id }) => id)), shop.placed()]
    await until('new orders', () => shop.placed() >= placed + PROGRESS)
    await until('e-mails for new orders', () => shop.ledger.emails().filter((id) => !before.has(id)).length >= PROGRESS)
    if (wallet !== null) await until('statements with new deposits', async () => (await wallet.stated()) > deposited)
  }

  /** Resolves when all services work. */
  async ready(): Promise<void> {
    await this.more()
    const reported = async (): Promise<string> =>
      JSON.stringify(await query(this.shop.databaseUrl, 'SELECT sum(orders) FROM revenue'))
    const before = await reported()
    await until('new revenue in the database', async () => (await reported()) !== before)
  }

  async verdict(): Promise<Verdict> {
    const [{ orders, problems }, ofWallet = []] = await Promise.all([
      this.shop.verdict({ timeoutMs: TIMEOUT_MS, amend: (facts) => this.amend(facts) }),
      this.#wallet?.verdict(TIMEOUT_MS),
    ])
    return { orders, problems: [...problems, ...ofWallet] }
  }

  /** How often each service has failed, so that its supervisor had to restart it. */
  crashes(): Map<AnyService, number> {
    const count = (service: AnyService): number =>
      this.#program(service).output.match(/^The process exited with [1-9]/gm)?.length ?? 0
    return new Map(this.services.map((service) => [service, count(service)]))
  }

  isRunning(service: AnyService): boolean {
    return this.#program(service).isRunning
  }

  start(service: AnyService): void {
    this.#program(service).start()
  }

  stop(service: AnyService, signal?: NodeJS.Signals): Promise<void> {
    return this.#program(service).stop(signal)
  }

  async restart(service: AnyService, signal?: NodeJS.Signals): Promise<void> {
    await this.stop(service, signal)
    this.start(service)
  }

  /** Returns a function that waits for a string to appear in the service's output from now on. */
  watch(service: Service): (text: string) => Promise<void> {
    const from = this.shop.output(service).length
    return (text) => until(`${service} to print "${text}"`, () => this.shop.output(service).includes(text, from))
  }

  /** Reads a connector's configuration from its worker, or sends `request` to the same endpoint. */
  async connectorConfig(service: Service, request?: RequestInit): Promise<Record<string, string>> {
    const worker = /^listeners=(.*)$/m.exec(this.read(`${service}.properties`))?.[1]
    const response = await fetch(`${worker}/connectors/${service}/config`, request)
    if (!response.ok) throw new Error(await response.text())
    return (await response.json()) as Record<string, string>
  }

  /** Changes settings of a connector, as soon as its worker responds. */
  async configure(service: Service, changes: Readonly<Record<string, string>>): Promise<void> {
    await until(`${service} to accept its configuration`, async () => {
      const body = JSON.stringify({ ...(await this.connectorConfig(service)), ...changes })
      await this.connectorConfig(service, { method: 'PUT', headers: { 'content-type': 'application/json' }, body })
      return true
    })
  }

  read(file: string): string {
    return readFileSync(join(this.directory, file), 'utf8')
  }

  /** Edits a file in `directory`. Services pick up the change at their next start. */
  edit(file: string, from: string | RegExp, to: string): void {
    const text = this.read(file)
    if (!(typeof from === 'string' ? text.includes(from) : from.test(text)))
      throw new Error(`${file} does not contain ${String(from)}: adapt the event to the shop`)
    writeFileSync(join(this.directory, file), text.replace(from, to))
  }

  /** Stops everything. If `keep` is set, the `directories` are not deleted. */
  async close(keep = false): Promise<void> {
    try {
      await this.#wallet?.close()
      await this.shop.close()
    } finally {
      for (const site of this.#sites) await site.close(keep)
      if (!keep) rmSync(this.directory, { recursive: true })
    }
  }

  #program(service: AnyService): Program {
    if (service !== 'wallet' && service !== 'statements') return this.shop.program(service)
    if (this.#wallet === null) throw new Error('the deployment has no wallet')
    return this.#wallet.programs[service]
  }
}
