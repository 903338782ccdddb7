// Removes the ACLs of the shop's services one at a time. Each ACL is removed at a moment when its service needs that
// ACL.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { aclsFor, type Admin, type Client, connectionOptions, createClient, type NewAcl } from '@millrace/client'
import { APPLICATIONS, type Service, SUPPORT } from '../../../../examples/shop/src/layout.ts'
import { startCluster } from '../../../../examples/shop/src/run/cluster.ts'
import { query, startDatabase } from '../../../../examples/shop/src/run/database.ts'
import { Shop } from '../../../../examples/shop/src/shop.ts'
import type { Verdict } from '../../../../examples/shop/src/verdict/judge.ts'
import { until } from '../../harness/cluster/cluster-view.ts'

type Acl = Required<NewAcl>

/** When the ACL is removed: before the service's first start, before a restart, or while it runs under load. */
type Situation = 'first start' | 'restart' | 'under load'

export interface Removal {
  /** A description of the ACL, such as `billing write topic invoices`. */
  readonly name: string
  readonly user: string
  readonly acl: Acl
  readonly situation: Situation
}

export interface Outcome extends Removal {
  /** How long the service took to report the missing ACL, or null if it never did. */
  readonly namedAfterMs: number | null
  /** The service's output while the ACL was missing. */
  readonly output: string
}

export interface RemovalOptions {
  /** How long a service may take to report a missing ACL. */
  readonly timeoutMs: number
  readonly onOutcome?: (outcome: Outcome) => void
}

const RECOVERY_TIMEOUT_MS = 180_000
/** The wait after an ACL change, which brokers apply shortly after the controller confirms it. */
const PROPAGATION_MS = 500

export const REMOVALS: readonly Removal[] = APPLICATIONS.flatMap((application) =>
  aclsFor(application).map((acl) => {
    const { user } = application
    const name = `${user} ${acl.operation} ${acl.resourceType} ${acl.resourceName}${acl.patternType === 'prefixed' ? '*' : ''}`
    return { name, user, acl, situation: situationFor(user, acl) }
  }),
)

function situationFor(user: string, { operation, resourceName }: Acl): Situation {
  if (operation === 'create' || operation === 'alter-configs') return 'first start'
  // Some ACLs are unused in steady operation, so testing them takes a restart. A task needs `describe-configs` and
  // `delete` when it starts. The Connect worker of the `reports` sink needs `write` on its internal topics only to
  // record a status change.
  const writesStatus = user === 'reports' && operation === 'write' && resourceName === 'reports-worker-'
  return operation === 'describe-configs' || operation === 'delete' || writesStatus ? 'restart' : 'under load'
}

/**
 * Whether the output names both the principal and the `millrace acl add` command that would grant this ACL. For a
 * prefixed ACL, the command may name any resource with that prefix. Also accepts `npm run -s millrace -- acl add`, the
 * form that is printed in a source checkout.
 */
export function namesAcl(output: string, acl: Acl): boolean {
  const commands = output
    .replaceAll('--cluster --allow', '--cluster kafka-cluster --allow')
    .matchAll(/millrace (?:-- )?acl add --user (\S+) --([a-z-]+) '?([^\s']+)'? (?:--\S+ )*?--allow ([a-z,-]+)/g)
  const isCovered = (name: string): boolean =>
    acl.patternType === 'prefixed' ? name.startsWith(acl.resourceName) : name === acl.resourceName
  return (
    output.includes(acl.principal) &&
    [...commands].some(
      ([, user, type, names = '', operations = '']) =>
        `User:${user}` === acl.principal &&
        type === acl.resourceType &&
        names.split(',').some(isCovered) &&
        operations.split(',').includes(acl.operation),
    )
  )
}

/** A shop with its own cluster, which is reused for all ACL removals. */
export class AclTrial {
  readonly directory = mkdtempSync(join(tmpdir(), 'millrace-shop-acls-'))
  readonly #options: RemovalOptions
  readonly #started = new AsyncDisposableStack()
  readonly #outcomes: Outcome[] = []

  constructor(options: RemovalOptions) {
    this.#options = options
  }

  async run(removals: readonly Removal[]): Promise<{ outcomes: Outcome[]; verdict: Verdict }> {
    const { directory } = this
    const database = this.#own(await startDatabase())
    const { adminConfig, registryUrl } = this.#own(await startCluster(join(directory, 'cluster')))
    const client = this.#own(createClient(await connectionOptions(adminConfig)))
    const { admin } = client
    const options = { directory, adminConfig, registryUrl, databaseUrl: database.url, ordersPerSecond: 10 }
    const shop = this.#own(await Shop.open(options))

    // Build up a backlog of orders and jobs first, to detect a service that skips records when it starts without an
    // ACL.
    shop.start('checkout')
    shop.start('billing')
    await this.#startWithout(
      shop,
      admin,
      removals.filter(({ situation, user }) => situation === 'first start' && user !== SUPPORT.user),
    )
    shop.start()
    const others = removals.filter(({ situation, user }) => situation !== 'first start' || user === SUPPORT.user)
    // Begin with the 'first start' ACLs. The `support` user no longer needs them once another test has run as that
    // user.
    for (const removal of others.toSorted(
      (a, b) => Number(b.situation === 'first start') - Number(a.situation === 'first start'),
    )) {
      await untilFlowing(shop)
      if (removal.user === SUPPORT.user) await this.#sendBackWithout(shop, client, removal)
      else await this.#runWithout(shop, admin, removal)
    }
    return { outcomes: this.#outcomes, verdict: await shop.verdict({ timeoutMs: RECOVERY_TIMEOUT_MS }) }
  }

  /** Ends all processes. The directory with their logs remains. */
  async stop(): Promise<void> {
    await this.#started.disposeAsync()
  }

  async close(): Promise<void> {
    await this.stop()
    rmSync(this.directory, { recursive: true, force: true })
  }

  #own<Part extends { close(): Promise<void> }>(part: Part): Part {
    return this.#started.adopt(part, () => part.close())
  }

  /**
   * Tests the ACLs that a service needs only at its first start. There is only one first start, so all of these ACLs
   * are removed at once. Each ACL is granted again as soon as the service reports it missing.
   */
  async #startWithout(shop: Shop, admin: Admin, removals: readonly Removal[]): Promise<void> {
    // Delete the topic, so that the source connector has to create it and therefore needs the `create` ACL.
    const createsTopic = removals.some(({ name }) => name === 'customers create topic customers')
    if (createsTopic) await admin.deleteTopic('customers')
    for (const { acl } of removals) await remove(admin, acl)
    for (const removal of removals) {
      const service = removal.user as Service
      shop.start(service)
      await this.#grantWhenNamed(admin, removal, () => shop.output(service))
    }
  }

  async #runWithout(shop: Shop, admin: Admin, removal: Removal): Promise<void> {
    const service = removal.user as Service
    if (removal.situation === 'restart') await shop.stop(service)
    const before = shop.output(service).length
    await remove(admin, removal.acl)
    shop.start(service)
    await this.#grantWhenNamed(admin, removal, () => shop.output(service).slice(before))
  }

  /**
   * Redrives dead letters in this process as the `support` user, with one ACL removed. An error or warning must name
   * the missing ACL.
   */
  async #sendBackWithout(shop: Shop, { admin, deadLetters }: Client, removal: Removal): Promise<void> {
    const hasWaiting = async (): Promise<boolean> => (await deadLetters.list('emails.dead')).waiting > 0
    await until('a dead letter', RECOVERY_TIMEOUT_MS, hasWaiting, 250)
    await remove(admin, removal.acl)
    let output = ''
    const print = (error: unknown): void => void (output += `${(error as Error).message}\n`)
    process.on('warning', print)
    const sending = shop.sendBack().catch(print)
    await this.#grantWhenNamed(admin, removal, () => output)
    await sending
    process.off('warning', print)
    await sleep(PROPAGATION_MS)
    // With the ACL restored, the redrive must succeed. The first successful redrive also stores the progress that later
    // redrives read.
    await shop.sendBack()
  }

  async #grantWhenNamed(admin: Admin, removal: Removal, output: () => string): Promise<void> {
    const since = Date.now()
    const isNamed = await until('the ACL', this.#options.timeoutMs, () => namesAcl(output(), removal.acl), 250).then(
      () => true,
      () => false,
    )
    const outcome = { ...removal, namedAfterMs: isNamed ? Date.now() - since : null, output: output() }
    this.#outcomes.push(outcome)
    this.#options.onOutcome?.(outcome)
    await admin.acls.create([removal.acl])
  }
}

async function remove(admin: Admin, acl: Acl): Promise<void> {
  const [removed] = await admin.acls.delete([acl])
  if (removed?.length !== 1) throw new Error(`The shop did not have the ACL ${JSON.stringify(acl)}.`)
  await sleep(PROPAGATION_MS)
}

/** Waits until newly placed orders reach both outputs of the pipeline, which shows that every service works again. */
async function untilFlowing(shop: Shop): Promise<void> {
  const earlier = new Set(shop.ledger.orders().map(({ id }) => id))
  const later = () =>
    shop.ledger.orders().filter(({ id, acknowledgement }) => acknowledgement !== null && !earlier.has(id))
  // Ten orders almost always include one from a new customer, which also exercises CDC.
  const target = shop.placed() + 10
  const isFlowing = async (): Promise<boolean> => {
    const [row] = await query<{ orders: number | null }>(
      shop.databaseUrl,
      'SELECT sum(orders)::int AS orders FROM revenue',
    )
    const emails = new Set(shop.ledger.emails())
    return (row?.orders ?? 0) >= target && later().some(({ id }) => emails.has(id))
  }
  await until('the shop to work with all of its ACLs', RECOVERY_TIMEOUT_MS, isFlowing, 250)
}
