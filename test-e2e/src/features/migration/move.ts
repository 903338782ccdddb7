import { setTimeout as sleep } from 'node:timers/promises'
import { Draw } from '@millrace/base'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { SeededRandom } from '@millrace/runtime'
import { Arrivals } from './arrivals.ts'
import { Commands, until } from './commands.ts'
import { Contents, notOnce, readAll } from './contents.ts'
import { KINDS, Reader, TOPIC, Writer } from './programs.ts'
import { setQuota, throttledFetches } from './quota.ts'
import type { ZooKeeper } from './zookeeper.ts'

const WORK_MS = 3_000
const READ_MS = 300_000

export interface MigrationDeps {
  readonly source: Cluster
  readonly target: Cluster
  /** The file of client settings for the source. */
  readonly from: string
  readonly records: number
  readonly kills: boolean
  /** Whether to also test rollbacks, before and after the promotion. */
  readonly back: boolean
  readonly seed: number
  /** The `consumer_byte_rate` quota that the source cluster applies to the migration, or 0 for no quota. */
  readonly quota: number
  readonly zooKeeper: ZooKeeper | null
  readonly say: (text: string) => void
}

/**
 * For each kind of client, the longest gap between two of its records becoming readable. The gap includes the time that
 * the client takes to restart.
 */
type Pauses = Readonly<Record<string, number>>

export interface MigrationResult {
  readonly problems: readonly string[]
  /** The time from `migrate start` until all mirror topics were reported as caught up. */
  readonly copySeconds: number
  readonly pauseSeconds: Pauses
  /** The pauses during the rollback, or null if there was none. */
  readonly pauseBackSeconds: Pauses | null
}

interface Status {
  readonly copies: readonly { readonly state: string }[]
  readonly groups: readonly { readonly group: string; readonly state: string }[] | null
}

/** A complete migration, as the manual describes it. */
export class Migration implements AsyncDisposable {
  private readonly deps: MigrationDeps
  private readonly commands: Commands
  private readonly theirs: Client
  private readonly own: Client
  private readonly contents = new Contents()
  private readonly writers = KINDS.map((kind) => new Writer(kind))
  private readonly readers = KINDS.map((kind) => new Reader(kind))
  private readonly problems: string[] = []

  constructor(deps: MigrationDeps) {
    const { source, target, from, say } = deps
    this.deps = deps
    this.commands = new Commands({ source, target, from, say, kills: deps.kills ? this.draw('kills') : null })
    this.theirs = createClient({ bootstrap: source.bootstrap })
    this.own = createClient({ bootstrap: target.bootstrap })
  }

  async run(): Promise<MigrationResult> {
    const { source, records, back, quota, zooKeeper, say } = this.deps
    say(`Apache Kafka has ${await this.contents.fill(this.theirs, records, this.draw('contents'))}`)
    if (quota > 0) await setQuota(this.theirs, quota)
    if (zooKeeper !== null) await this.moveUser(zooKeeper)
    await Promise.all([...this.writers.map((writer) => writer.start(source.bootstrap)), this.startReaders(source)])
    const copySeconds = await this.copy()
    await using arrivals = new Arrivals([this.theirs, this.own])
    await this.verify()
    await this.moveReaders()
    if (back) {
      await this.returnReaders()
      // Before moving the consumers a second time, delete their groups on the target, as the manual says. The migration
      // stops mirroring a group's offsets once the group has run on the target.
      for (const { group } of this.readers) await this.commands.repeat('group', 'delete', '--yes', group)
      await this.moveReaders()
    }
    const pauseSeconds = await this.moveWriters(arrivals, () => this.promote())
    await this.verify()
    const pauseBackSeconds = back ? await this.moveWriters(arrivals, () => this.returnRecords()) : null
    if (back) await this.returnReaders()
    await this.check()
    if (quota > 0) this.checkThrottling()
    return { problems: this.problems, copySeconds, pauseSeconds, pauseBackSeconds }
  }

  private draw(what: string): Draw {
    return new Draw(new SeededRandom(`migration/${what}/${this.deps.seed}`))
  }

  private async status(): Promise<Status> {
    return JSON.parse((await this.commands.run('migrate', 'status', '--json')).stdout) as Status
  }

  private async moveUser(zooKeeper: ZooKeeper): Promise<void> {
    const { scram } = this.theirs.admin
    for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const)
      await scram.set([{ user: 'alice@example.com', mechanism, password: 'alice-secret' }])
    const { code } = await this.commands.run('user', 'import', await zooKeeper.printUsers())
    const [user] = await this.own.admin.scram.list()
    if (code !== 0 || user?.user !== 'alice@example.com' || user.credentials.length !== 2)
      this.problems.push('the SCRAM user has not arrived')
  }

  private checkThrottling(): void {
    const { copy, verify } = throttledFetches(this.deps.source)
    this.deps.say(`Apache Kafka has throttled ${copy} fetches of the copy and ${verify} of the commands`)
    if (copy === 0 || verify === 0) this.problems.push('the quota is too high to throttle both: lower --quota')
  }

  private async copy(): Promise<number> {
    const { commands } = this
    if ((await commands.run('migrate', 'plan')).code !== 0)
      this.problems.push('plan reports that the migration will not work')
    const beganMs = performance.now()
    let seconds = 0
    await commands.underKills('the copy', async () => {
      await commands.repeat('migrate', 'start')
      await until('the copies are in step', async () => {
        // Poll less often with a quota, because mirroring then takes long and each poll starts a process.
        if (this.deps.quota > 0) await sleep(WORK_MS)
        const { copies } = await this.status()
        return copies.filter(({ state }) => state === 'in step').length === 3
      })
      seconds = Math.round((performance.now() - beganMs) / 100) / 10
    })
    this.deps.say(`the copies were in step after ${seconds} s`)
    return seconds
  }

  private async verify(): Promise<void> {
    const { code, stdout } = await this.commands.run('migrate', 'verify')
    if (code !== 0 || !stdout.startsWith('12 partitions')) this.problems.push(`verify: ${stdout}`)
  }

  /** Starts the consumers on a cluster, and waits until each group has read a record. */
  private async startReaders({ bootstrap }: Cluster): Promise<void> {
    const before = this.readers.map(({ ids }) => ids.length)
    await Promise.all(this.readers.map((reader) => reader.start(bootstrap)))
    await until('the groups read', () => this.readers.every(({ ids }, at) => ids.length > (before[at] ?? 0)), READ_MS)
  }

  private async moveReaders(): Promise<void> {
    await Promise.all(this.readers.map((reader) => reader.stop()))
    await until('the groups are ready', async () => {
      const { groups } = await this.status()
      return groups?.filter(({ state }) => state === 'ready').length === this.readers.length
    })
    await this.startReaders(this.deps.target)
    this.deps.say('the consumers read from Millrace')
    await sleep(WORK_MS)
  }

  private async returnReaders(): Promise<void> {
    await Promise.all(this.readers.map((reader) => reader.stop()))
    await this.commands.repeat('migrate', 'back')
    await this.startReaders(this.deps.source)
    this.deps.say('the consumers read from Apache Kafka again')
    await sleep(WORK_MS)
  }

  /** Stops the producers, lets `step` start them in the other cluster, and measures their pauses. */
  private async moveWriters(arrivals: Arrivals, step: () => Promise<void>): Promise<Pauses> {
    const stoppedMs = performance.now()
    await Promise.all(this.writers.map((writer) => writer.stop()))
    const firsts = this.writers.map(({ kind, ids }) => `${kind}-${ids.length + 1}`)
    await step()
    await until('the producers write again', () => firsts.every((id) => arrivals.has(id)), READ_MS)
    const pauses = KINDS.map((kind) => [kind, arrivals.pauseSeconds(kind, stoppedMs)] as const)
    this.deps.say(
      `the producers have moved, and paused: ${pauses.map(([kind, seconds]) => `${kind} ${seconds} s`).join(', ')}`,
    )
    await sleep(WORK_MS)
    return Object.fromEntries(pauses)
  }

  private async promote(): Promise<void> {
    await Promise.all(this.writers.map((writer) => writer.start(this.deps.target.bootstrap)))
    await this.commands.underKills('the promotion', () => this.commands.repeat('migrate', 'promote'))
  }

  private async returnRecords(): Promise<void> {
    await this.commands.underKills('the rollback', async () => {
      await this.commands.repeat('migrate', 'back')
      await Promise.all(this.writers.map((writer) => writer.start(this.deps.source.bootstrap)))
    })
  }

  /** Verifies the migration from what the clients wrote and read, rather than from the commands' output. */
  private async check(): Promise<void> {
    const { readers, writers, problems, deps } = this
    await Promise.all(writers.map((program) => program.stop()))
    const expected = this.contents.orders.concat(...writers.map(({ ids }) => ids))
    const hasAll = ({ ids }: Reader): boolean => ids.length >= expected.length && new Set(ids).size >= expected.length
    await until('the groups have read everything', () => readers.every(hasAll), READ_MS).catch((error: Error) =>
      problems.push(error.message),
    )
    await Promise.all(readers.map((program) => program.stop()))
    const [theirs, own] = [await readAll(this.theirs, TOPIC), await readAll(this.own, TOPIC)]
    const [left, last] = deps.back ? [own, theirs] : [theirs, own]
    problems.push(...notOnce(`topic ${TOPIC}`, last.ids, expected), ...(await this.contents.findProblems(this.own)))
    for (const [partition, log] of left.logs.entries()) {
      const offset = log.findIndex((id, at) => id !== last.logs[partition]?.[at])
      if (offset >= 0) problems.push(`the clusters have different records at offset ${offset} of ${TOPIC}-${partition}`)
    }
    for (const reader of readers) problems.push(...notOnce(`group ${reader.group}`, this.readBy(reader), expected))
    deps.say(`written meanwhile: ${writers.map(({ kind, ids }) => `${kind} ${ids.length}`).join(', ')}`)
  }

  /**
   * Returns the record IDs that a group has read. If brokers are being killed, removes the duplicates within each run
   * of the consumer, which are normal after a coordinator failure. Duplicates across runs are kept. They indicate
   * wrongly migrated offsets, because the consumer switches clusters between runs.
   */
  private readBy({ group, ids, runs }: Reader): readonly string[] {
    const { kills, say } = this.deps
    if (!kills) return ids
    return runs.flatMap((run, at) => {
      const once = [...new Set(run)]
      const cluster = at % 2 === 0 ? 'Apache Kafka' : 'Millrace'
      if (once.length < run.length)
        say(`group ${group} read ${run.length - once.length} records again during its run ${at + 1}, at ${cluster}`)
      return once
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const program of [...this.writers, ...this.readers]) program.kill()
    await Promise.all([this.theirs, this.own].map((client) => client.close({ timeoutMs: 0 })))
  }
}
