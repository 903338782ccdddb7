// Takes ACLs away from the services of the shop, one at a time and each in a situation that needs it.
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

type Acl = Required<NewAcl>

/** When the ACL is missing: before the service has ever run, when it starts again, or from some moment under load. */
type Situation = 'first start' | 'restart' | 'under load'

export interface Removal {
  /** Such as `billing write topic invoices`. */
  readonly name: string
  readonly user: string
  readonly acl: Acl
  readonly situation: Situation
}

export interface Outcome extends Removal {
  /** How long the service took to name the ACL. Null if it did not. */
  readonly namedAfterMs: number | null
  /** What it printed while the ACL was missing. */
  readonly output: string
}

export interface RemovalOptions {
  /** How long a service may take to name an ACL. */
  readonly timeoutMs: number
  readonly onOutcome?: (outcome: Outcome) => void
}

const RECOVERY_TIMEOUT_MS = 180_000
/** Brokers apply a change of ACLs shortly after the controller has confirmed it. */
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
  // Settings are read when a task starts, which also purges. The worker of a sink writes only when a status changes.
  const writesStatus = user === 'reports' && operation === 'write' && resourceName === 'reports-worker-'
  return operation === 'describe-configs' || operation === 'delete' || writesStatus ? 'restart' : 'under load'
}

/** Whether the output has the principal, and the command that grants this ACL. For a prefix, the command may name any resource that it covers. In a checkout, the CLI prints it as `npm run -s millrace -- acl add`. */
export function namesAcl(output: string, acl: Acl): boolean {
  const commands = output.matchAll(
    /millrace (?:-- )?acl add --user (\S+) --([a-z-]+) '?([^\s']+)'? (?:--\S+ )*?--allow ([a-z,-]+)/g,
  )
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

/** One shop on its own cluster, which lives through all removals. */
export class AclTrial {
  readonly directory = mkdtempSync(join(tmpdir(), 'millrace-shop-acls-'))
  readonly #options: RemovalOptions
  readonly #started: { close(): Promise<void> }[] = []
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

    // Orders and jobs pile up first, so that a service that starts without an ACL has something to skip.
    shop.start('checkout')
    shop.start('billing')
    await this.#startWithout(
      shop,
      admin,
      removals.filter(({ situation, user }) => situation === 'first start' && user !== SUPPORT.user),
    )
    shop.start()
    const others = removals.filter(({ situation, user }) => situation !== 'first start' || user === SUPPORT.user)
    // Support's first run must come before its others.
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
    for (const part of this.#started.splice(0)) await part.close()
  }

  async close(): Promise<void> {
    await this.stop()
    rmSync(this.directory, { recursive: true, force: true })
  }

  #own<Part extends { close(): Promise<void> }>(part: Part): Part {
    this.#started.unshift(part)
    return part
  }

  /** A service has only one first start, so it lacks all of these ACLs, and gets each once it has named it. */
  async #startWithout(shop: Shop, admin: Admin, removals: readonly Removal[]): Promise<void> {
    // A source connector creates its topic only if that is missing.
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

  /** Support runs in this process, and names an ACL in its error or in a warning. */
  async #sendBackWithout(shop: Shop, { admin, deadLetters }: Client, removal: Removal): Promise<void> {
    const hasWaiting = async (): Promise<boolean> => (await deadLetters.list('emails.dead')).waiting > 0
    if (!(await until(hasWaiting, RECOVERY_TIMEOUT_MS))) throw new Error('No e-mail became a dead letter.')
    await remove(admin, removal.acl)
    let output = ''
    const print = (error: unknown): void => void (output += `${(error as Error).message}\n`)
    process.on('warning', print)
    const sending = shop.sendBack().catch(print)
    await this.#grantWhenNamed(admin, removal, () => output)
    await sending
    process.off('warning', print)
    await sleep(PROPAGATION_MS)
    // With the ACL it must succeed. The first success also creates the progress, which later runs read.
    await shop.sendBack()
  }

  async #grantWhenNamed(admin: Admin, removal: Removal, output: () => string): Promise<void> {
    const since = Date.now()
    const isNamed = await until(() => namesAcl(output(), removal.acl), this.#options.timeoutMs)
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

/** Waits until orders that are placed from now on have reached both ends of the pipeline, so that every service works again. */
async function untilFlowing(shop: Shop): Promise<void> {
  const earlier = new Set(shop.ledger.orders().map(({ id }) => id))
  const later = () =>
    shop.ledger.orders().filter(({ id, acknowledgement }) => acknowledgement !== null && !earlier.has(id))
  // Ten orders nearly always include one of a new customer, which also needs CDC.
  const target = shop.placed() + 10
  const isFlowing = async (): Promise<boolean> => {
    const [row] = await query<{ orders: number | null }>(
      shop.databaseUrl,
      'SELECT sum(orders)::int AS orders FROM revenue',
    )
    const emails = new Set(shop.ledger.emails())
    return (row?.orders ?? 0) >= target && later().some(({ id }) => emails.has(id))
  }
  if (!(await until(isFlowing, RECOVERY_TIMEOUT_MS)))
    throw new Error('The shop does not work although it has all of its ACLs.')
}

async function until(condition: () => boolean | Promise<boolean>, timeoutMs: number): Promise<boolean> {
  const deadline = Date.now() + timeoutMs
  while (!(await condition())) {
    if (Date.now() > deadline) return false
    await sleep(250)
  }
  return true
}
