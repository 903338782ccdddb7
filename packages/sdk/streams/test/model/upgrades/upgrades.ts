// Checks that an application upgrade either produces the same state as a recomputation from scratch, or is rejected. If
// it is rejected, the fix in the error message must work.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Format, json, text } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import * as streams from '@millrace/streams'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { connectionFor, LOG } from '../../run/application.ts'
import { differences } from '../cases.ts'
import { Random } from '../random.ts'
import {
  buildApp,
  firstVersion,
  type Group,
  groupLine,
  hasJoin,
  type Item,
  type Library,
  nextVersion,
  recompute,
  renamed,
  SCHEMAS,
  type StepName,
  stepName,
  type Version,
} from './versions.ts'

const PRESENT: Library = { ...streams, json, text }
const KEYS = Array.from({ length: 10 }, (_, at) => `k${at}`)
const ACCOUNTS = [0, 1, 2, 3, 4, 5]
const UPGRADES = 3

export interface UpgradeOptions {
  /** The library release that runs the first version, before the current release takes over. */
  readonly release?: Library
  /**
   * How many times to poll the state before reporting a difference. Counting polls instead of time tolerates a busy
   * machine.
   */
  readonly polls?: number
}

export interface UpgradeReport {
  readonly story: string[]
  readonly faults: string[]
}

export function clusterForUpgrades(): Promise<TestCluster> {
  const properties = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }
  return createTestCluster({ registry: true, timeoutMs: 120_000, properties })
}

export async function runUpgrades(
  cluster: TestCluster,
  seed: number,
  options: UpgradeOptions = {},
): Promise<UpgradeReport> {
  const directory = await mkdtemp(join(tmpdir(), 'millrace-upgrades-'))
  try {
    return await new Upgrades(cluster, seed, { ...options, directory }).run()
  } finally {
    await rm(directory, { recursive: true, force: true })
    const topics = (await cluster.client.admin.listTopics()).map(({ name }) => name)
    await cluster.client.admin.deleteTopics(topics.filter((topic) => topic.split(/[.-]/)[0] === `up${seed}`))
  }
}

/** Finds local stores that no step uses. They would waste disk space forever, and distort task placement. */
function findLeftovers(worker: streams.Worker): string[] {
  return [...worker['runners'].values()].flatMap(({ id, running, subTopology }) =>
    Object.keys(running?.state.position.changelogs ?? {})
      .filter((store) => subTopology.stores.every(({ name }) => name !== store))
      .map((store) => `${id} still has the store ${store}`),
  )
}

class Upgrades {
  private readonly report: UpgradeReport = { story: [], faults: [] }
  private readonly cluster: TestCluster
  private readonly name: string
  private readonly random: Random
  private readonly options: UpgradeOptions & { readonly directory: string }
  private readonly formats: readonly Format<Item>[]
  private readonly items = new Map<string, { readonly bytes: Uint8Array; readonly hasHeader: boolean }>()
  private readonly rates = new Map<string, number>()
  /** The number of orders per account that each aggregate has received, by aggregate name. */
  private readonly orders = new Map<string, number>()
  private readonly dropState: string[] = []
  /**
   * Whether to check the output topic. This is not possible once a later version has added the join, because the new
   * join cannot retract rows that are already in that topic.
   */
  private checksOutput = true
  private version: Version
  private disk = 0
  private readonly changesInputs: boolean
  private additions = 0

  constructor(cluster: TestCluster, seed: number, options: UpgradeOptions & { readonly directory: string }) {
    this.cluster = cluster
    this.name = `up${seed}`
    this.random = new Random(seed)
    this.options = options
    this.changesInputs = seed % 2 === 0
    const registry = schemaRegistry({ url: cluster.registry, connection: cluster.connection })
    this.formats = SCHEMAS.map((schema) => registry.avro<Item>({ schema, unknownFields: 'ignore' }))
    this.version = { ...firstVersion(this.random), ...(options.release && { readsHeaders: false }) }
  }

  async run(): Promise<UpgradeReport> {
    const { cluster, name, report, options } = this
    const topics = ['items', 'rates', 'orders', 'limits', 'views', 'out']
    await cluster.client.admin.createTopics(
      topics.map((topic) => ({ name: `${name}.${topic}`, partitions: topic === 'out' ? 1 : 2 })),
    )
    await this.work(options.release ?? PRESENT, KEYS)
    if (options.release !== undefined) {
      // The task moves back and forth, as in a rolling upgrade of the library.
      for (const library of [PRESENT, options.release, PRESENT]) {
        await this.changeInputs()
        await this.work(library, this.someKeys())
      }
      this.checksOutput = !hasJoin(this.version)
    }
    for (let left = UPGRADES; left > 0 && report.faults.length === 0; left--) {
      await this.changeInputs()
      await this.upgrade()
      // If a user function reads headers, send new records for all keys. The state has no headers, so such rows cannot
      // be recomputed in the background.
      await this.work(PRESENT, this.version.readsHeaders ? KEYS : this.someKeys())
    }
    return report
  }

  /**
   * Adds or removes the input `views`. Removing it leaves its committed offsets in the group. When it is added, its
   * offsets are normally set to 0 by hand, as an operator would do.
   */
  private async changeInputs(): Promise<void> {
    if (!this.changesInputs) return
    const { cluster, name } = this
    const hasViews = !this.version.hasViews
    this.version = { ...this.version, hasViews }
    const offsets = [0, 1].map((partition) => ({ topic: `${name}.views`, partition, offset: 0 }))
    // Do not set the offsets when the input is added for the second time, to test resuming from its old offsets.
    if (hasViews && ++this.additions !== 2) await cluster.client.admin.groups.alterOffsets(name, offsets)
  }

  private someKeys(): string[] {
    return KEYS.filter(() => this.random.chance(0.4))
  }

  private app(library = PRESENT): streams.App {
    return buildApp(library, this.version, {
      name: this.name,
      value: this.formats[this.version.schema] as Format<Item>,
    })
  }

  private async upgrade(): Promise<void> {
    const { dropState, report, version: before } = this
    const nodes = this.app()
      .describe('json')
      .parts.flatMap((part) => part.nodes)
    dropState.push(...nodes.map(({ name }) => name))
    const next = (this.version = nextVersion(this.random, before))
    const kinds = ({ stages }: Version): string => stages.map(({ kind }) => kind).join()
    if (hasJoin(next) && kinds(next) !== kinds(before)) this.checksOutput = false
    const mayRefuse: Partial<Record<StepName, boolean>> = {
      groups:
        next.groupKeys !== before.groupKeys ||
        hasJoin(next) !== hasJoin(before) ||
        next.names.items > before.names.items,
      totals: next.isLimited && !before.isLimited,
    }
    for (let attempt = 0; attempt < 2; attempt++)
      for (const { step, why, fix } of (await this.app().check({ ...this.cluster.connection, dropState })).refusals) {
        const kind = step?.replace(/\d.*/, '') as StepName
        report.story.push(`refused: ${why}`)
        if (mayRefuse[kind] !== true || !fix.includes(`rename ${step}`)) report.faults.push(`refused: ${why}`)
        this.version = renamed(this.version, kind)
      }
  }

  /**
   * Starts the current application version, writes records for `keys` during startup, and checks that the resulting
   * state equals a recomputation from scratch.
   */
  private async work(library: Library, keys: readonly string[]): Promise<void> {
    const { cluster, report, options, dropState } = this
    if (this.random.chance(0.3)) this.disk++
    report.story.push(`disk ${this.disk}: ${JSON.stringify(this.version)}`)
    const settings = {
      stateDir: join(options.directory, `${this.disk}`),
      sessionTimeout: '5m',
      commitInterval: 20,
    } as const
    const connection = await connectionFor(cluster, this.app())
    await using worker = await this.app(library).run({ ...connection, ...settings, dropState, log: LOG })
    await this.write(keys)
    const expected = await this.expected()
    let faults: string[] = []
    for (let left = options.polls ?? 300; left > 0; left--) {
      await Promise.race([worker.finished, cluster.caughtUp(this.name)])
      faults = differences(expected, await this.found(worker))
      if (faults.length === 0) break
      await sleep(100)
    }
    report.faults.push(...faults, ...(library === PRESENT ? findLeftovers(worker) : []))
  }

  private async write(keys: readonly string[]): Promise<void> {
    const { cluster, name, random, items, rates } = this
    const context = { topic: `${name}.items`, part: 'value' } as const
    const records = []
    for (const key of keys) {
      // A producer can have an older or a newer schema than the application.
      const [format, item] = [random.pick(this.formats), { x: random.int(0, 20), fee: random.int(3, 9), tax: 7 }]
      await format.prepareEncode?.(item, context)
      const [bytes, hasHeader] = [random.chance(0.25) ? null : format.encode(item, context), random.chance(0.6)]
      if (bytes === null) items.delete(key)
      else items.set(key, { bytes, hasHeader })
      records.push({ key, value: bytes, headers: hasHeader ? [{ key: 'visible', value: null }] : [] })
    }
    await cluster.send(context.topic, records)
    const changed = rates.size === 0 ? KEYS : this.someKeys()
    for (const key of changed)
      if (random.chance(0.2)) rates.delete(key)
      else rates.set(key, random.int(1, 20))
    await cluster.send(
      `${name}.rates`,
      changed.map((key) => ({ key, value: rates.get(key)?.toString() ?? null })),
    )
    await cluster.send(
      `${name}.orders`,
      ACCOUNTS.map((account) => ({ value: `${account}` })),
    )
    const totals = stepName(this.version, 'totals')
    this.orders.set(totals, (this.orders.get(totals) ?? 0) + 1)
  }

  private async expected(): Promise<string[]> {
    const { version, rates } = this
    const format = this.formats[version.schema] as Format<Item>
    const context = { topic: `${this.name}.items`, part: 'value' } as const
    const items = new Map<string, { item: Item; hasHeader: boolean }>()
    for (const [key, { bytes, hasHeader }] of this.items) {
      await format.prepareDecode?.(bytes, context)
      items.set(key, { item: format.decode(bytes, context), hasHeader })
    }
    const orders = this.orders.get(stepName(version, 'totals'))
    return [...recompute(version, { items, rates }), ...ACCOUNTS.map((account) => `account ${account} ${orders}`)]
  }

  private async found(worker: streams.Worker): Promise<string[]> {
    const entries = async <V, K>(step: StepName): Promise<streams.StoredEntry<K, V>[]> => {
      const all = []
      for await (const entry of worker.store<V, K>(stepName(this.version, step)).entries()) all.push(entry)
      return all
    }
    const groups = (await entries<Group, string>('groups')).map(({ key, value }) => groupLine(key, value))
    const totals = await entries<{ n: number }, { account: number }>('totals')
    const output = this.checksOutput ? await this.cluster.records(`${this.name}.out`) : []
    const stale = KEYS.filter((key) => !this.items.has(key) && output.findLast((record) => record.key === key)?.value)
    return [
      ...groups.filter((line) => !line.endsWith('n=0 total=0 []')),
      ...(await entries<number, string>('referring')).map(({ key, value }) => `${key} ${value}`),
      ...totals.map(({ key, value }) => `account ${key.account} ${value.n}`),
      ...stale.map((key) => `${key} without a tombstone`),
    ]
  }
}
