// Tests share groups (KIP-932): per-record acknowledgements, and what happens to acquired records when a consumer or a
// broker dies.
import { ClientError } from '../core/adapter.ts'
import { eventually, expectEqual, expectTrue } from '../core/checks.ts'
import type { AcknowledgeType, Job } from '../core/operations.ts'
import { sampleRecords, type TestContext } from '../core/test-context.ts'
import type { Feature } from './feature.ts'

const POLL_MS = 250
/** The lock durations that the renewal test tries. By default, Apache Kafka allows only the longer one. */
const LOCKS_MS = [4000, 15_000]
/** A lock that outlasts the tests' timeouts, so that lock expiry cannot cause a redelivery. */
const LONG_LOCK_MS = 60_000
const DELIVERY_LIMIT = 3

const nameOf = ({ partition, offset }: Job): string => `${partition}@${offset}`

/** A share group on a new topic. It checks that a finished record is never delivered again. */
class ShareTest {
  /** The delivery counts with which each record has arrived. */
  readonly counts = new Map<string, number[]>()
  private readonly finished = new Set<string>()
  private readonly context: TestContext
  private readonly partitions: number

  private constructor(context: TestContext, partitions: number) {
    this.context = context
    this.partitions = partitions
  }

  static async open(context: TestContext, partitions: number, recordsEach: number): Promise<ShareTest> {
    const test = new ShareTest(context, partitions)
    await context.reference.seed(await context.topic(partitions), sampleRecords(partitions, recordsEach))
    await test.configure({ 'share.auto.offset.reset': 'earliest', 'share.record.lock.duration.ms': LONG_LOCK_MS })
    return test
  }

  configure(settings: Readonly<Record<string, string | number>>): Promise<void> {
    return this.context.reference.configureGroup(this.context.group, settings)
  }

  async join(member: string): Promise<void> {
    await this.context.ask('shareJoin', { member, group: this.context.group, topic: this.context.name })
  }

  async poll(member: string): Promise<readonly Job[]> {
    const { jobs } = await this.context.ask('sharePoll', { member, timeoutMs: POLL_MS })
    for (const job of jobs) {
      const name = nameOf(job)
      expectTrue(!this.finished.has(name), `${name} was delivered again after its acknowledgement was confirmed`)
      const value = Buffer.from(job.value, 'base64').toString()
      expectTrue(value.startsWith(`r-${job.partition}-`), `${name} has the value "${value}"`)
      this.counts.set(name, [...(this.counts.get(name) ?? []), job.deliveryCount])
    }
    return jobs
  }

  /** Polls until there are records, and leaves them unacknowledged. */
  async take(member: string): Promise<readonly Job[]> {
    let jobs: readonly Job[] = []
    await eventually(
      'records (ShareFetch)',
      async () => (jobs = await this.poll(member)).length > 0 || 'none came',
      undefined,
      0,
    )
    return jobs
  }

  async acknowledge(member: string, jobs: readonly Job[], typeOf: (job: Job) => AcknowledgeType): Promise<void> {
    if (jobs.length === 0) return
    const acknowledgements = jobs.map((job) => ({ partition: job.partition, offset: job.offset, type: typeOf(job) }))
    await this.context.ask('shareAcknowledge', { member, acknowledgements })
    for (const job of jobs) if (['accept', 'reject'].includes(typeOf(job))) this.finished.add(nameOf(job))
  }

  /** Repeats `work` until the cluster reports no lag for the group. */
  async untilDone(work: () => Promise<unknown>): Promise<void> {
    const { reference, group, name } = this.context
    await eventually('a lag of 0 (DescribeShareGroupOffsets)', async () => {
      await work()
      const lag = await reference.shareProgress(group, name, 'lag')
      return (
        Object.values(lag).filter((records) => records === 0).length === this.partitions ||
        `it is ${JSON.stringify(lag)}`
      )
    })
  }

  finish(member: string, typeOf: (job: Job) => AcknowledgeType): Promise<void> {
    return this.untilDone(async () => this.acknowledge(member, await this.poll(member), typeOf))
  }

  expectCounts(records: number, expected: (offset: number) => readonly number[]): void {
    expectEqual('the number of delivered records', this.counts.size, records)
    for (const [name, counts] of this.counts)
      expectEqual(`the delivery counts of ${name}`, counts, expected(Number(name.split('@')[1])))
  }
}

const accept = (): AcknowledgeType => 'accept'

async function accepts(context: TestContext): Promise<void> {
  const test = await ShareTest.open(context, 1, 10)
  await test.join('first')
  const held = await test.take('first')
  // A second member receives later records of the partition while the first still holds earlier ones.
  await test.join('second')
  await eventually('records for a second member of one partition', async () => {
    await context.reference.seed(context.name, sampleRecords(1, 5))
    const jobs = await test.poll('second')
    await test.acknowledge('second', jobs, accept)
    return jobs.length > 0 || 'none came'
  })
  await test.acknowledge('first', held, accept)
  await test.untilDone(async () => {
    for (const member of ['first', 'second']) await test.acknowledge(member, await test.poll(member), accept)
  })
  test.expectCounts((await context.reference.ends(context.name, 1))[0] ?? 0, () => [1])
}

async function releases(context: TestContext): Promise<void> {
  const test = await ShareTest.open(context, 2, 6)
  await test.configure({ 'share.delivery.count.limit': DELIVERY_LIMIT })
  await test.join('only')
  // Offset 1 succeeds at the second attempt, and offset 4 never does.
  await test.finish('only', ({ offset, deliveryCount }) =>
    offset === 4 || (offset === 1 && deliveryCount === 1) ? 'release' : 'accept',
  )
  expectEqual('records after the last attempt', await test.poll('only'), [])
  test.expectCounts(12, (offset) => (offset === 4 ? [1, 2, DELIVERY_LIMIT] : offset === 1 ? [1, 2] : [1]))
}

async function rejects(context: TestContext): Promise<void> {
  const test = await ShareTest.open(context, 2, 6)
  await test.join('only')
  await test.finish('only', ({ offset }) => (offset % 2 === 0 ? 'reject' : 'accept'))
  expectEqual('records after the rejection', await test.poll('only'), [])
  test.expectCounts(12, () => [1])
}

async function shortenLock(test: ShareTest): Promise<number> {
  const [short = 0, usual = 0] = LOCKS_MS
  const set = (ms: number): Promise<number> => test.configure({ 'share.record.lock.duration.ms': ms }).then(() => ms)
  return set(short).catch(() => set(usual))
}

async function renews(context: TestContext): Promise<void> {
  const test = await ShareTest.open(context, 1, 3)
  const lockMs = await shortenLock(test)
  await test.join('slow')
  const held = await test.take('slow')
  await test.join('idle')
  for (const endMs = Date.now() + 1.5 * lockMs; Date.now() < endMs;) {
    await test.acknowledge('slow', held, () => 'renew')
    expectEqual('records for another member while their locks are renewed', await test.poll('idle'), [])
  }
  await test.acknowledge('slow', held, accept)
  await test.finish('slow', accept)
  test.expectCounts(3, () => [1])
}

async function survivesConsumer(context: TestContext): Promise<void> {
  const test = await ShareTest.open(context, 1, 10)
  await test.join('killed')
  await test.acknowledge('killed', await test.take('killed'), accept)
  await context.reference.seed(context.name, sampleRecords(1, 10))
  await test.take('killed')
  await context.crash()
  await test.join('next')
  await test.finish('next', accept)
  test.expectCounts(20, (offset) => (offset < 10 ? [1] : [1, 2]))
}

/**
 * Kills each broker in turn while the member holds records. This covers the partition leaders, the group coordinator
 * and the share coordinator.
 */
async function survivesBrokers(context: TestContext): Promise<void> {
  const { reference, name: topic } = context
  const test = await ShareTest.open(context, 3, 5)
  await test.configure({ 'share.delivery.count.limit': 10 })
  await test.join('only')
  // If the partition leader has died, the acknowledgement fails and the record is delivered again.
  const tryToAccept = (jobs: readonly Job[]): Promise<void> =>
    test.acknowledge('only', jobs, accept).catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error
    })
  const work = async (): Promise<void> => tryToAccept(await test.poll('only'))
  await test.untilDone(work)
  for (const { id } of (await reference.client.admin.describeCluster()).brokers) {
    await reference.seed(topic, sampleRecords(3, 5))
    const held = await test.take('only')
    await context.withoutBroker(id, async () => {
      await tryToAccept(held)
      await reference.seed(topic, sampleRecords(3, 5))
      await test.untilDone(work)
    })
  }
  expectEqual('the number of delivered records', test.counts.size, 3 * 5 * 7)
}

const ROWS: readonly Feature[] = [
  { name: 'share-accept', shows: 'two members of a share group work on one partition', run: accepts },
  { name: 'share-release', shows: 'released records return, counted, up to the delivery limit', run: releases },
  { name: 'share-reject', shows: 'rejected records do not return', run: rejects },
  { name: 'share-renew', shows: 'a renewed lock outlasts the lock duration', run: renews },
  { name: 'share-killed-consumer', shows: 'the records of a killed member go to the next one', run: survivesConsumer },
  {
    name: 'share-killed-broker',
    shows: 'no record is lost, and no accepted one returns',
    run: survivesBrokers,
    killsBrokers: true,
  },
]

export const shareFeatures: readonly Feature[] = ROWS.map((row) => ({ ...row, sharesRecords: true }))
