import { movedTopics, verifyMove } from '@millrace/migration'
import { READER } from '../run/cluster/sim-node.ts'
import { fail, LOOKED_MS, type Migration } from './migration.ts'
import type { SourceBehavior } from '../run/scenarios/migration-plan.ts'

const SHORT_SEGMENTS = { 'segment.ms': '400' }
const COMPACTED = { ...SHORT_SEGMENTS, 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': '0' }
/** The time that brokers need to apply a new setting and run one round of retention and compaction. */
const ROUND_MS = 3_000

/**
 * Migrates a topic while the source topic exhibits `behavior`, and sometimes other random behaviors too. The leaders of
 * both the source and the mirror change along the way. Consumers must see the same records in both topics.
 */
export async function migrateLiveSource(
  migration: Migration,
  behavior: SourceBehavior,
  brokers: readonly number[],
): Promise<void> {
  const { cluster, draw } = migration
  const scenario = new LiveSourceScenario(migration, brokers)
  if (behavior === 'copy outgrows its retention') return scenario.outgrowRetention()
  if (behavior === 'tombstones expire') return scenario.expireTombstones()
  const has = (candidate: SourceBehavior): boolean => behavior === candidate || draw.chance(30)
  const isThrottled = has('reads are throttled')
  await migration.create({ name: migration.source, configs: migration.isCompacted ? COMPACTED : SHORT_SEGMENTS })
  if (draw.chance(40)) await cluster.healed
  if (migration.isCompacted) await scenario.compactOnOneLeader()
  for (let rounds = draw.between(3, 6); rounds > 0; rounds--) {
    await migration.write(migration.source, draw.between(10, 30))
    await migration.mover.sleep(500)
  }
  // Without a low quota the first response would have the whole log.
  await scenario.throttle(migration.isCompacted || isThrottled ? draw.pick([20, 60]) : null)
  await scenario.copyInSteps()
  await scenario.throttle(isThrottled ? draw.pick([300, 1_000]) : null)
  if (has('markers are deleted')) await scenario.deleteMarker()
  await migration.limitSpeed(null)
  await scenario.stopCleaners([])
  await cluster.healed
  scenario.expectNoStop()
  await migration.compareViews()
  await scenario.verify()
  await scenario.promoteUnderProducer()
  await scenario.throttle(null)
  await migration.write(migration.copy, draw.between(5, 40))
  await scenario.changeLeaders(migration.copy)
  await migration.mover.sleep(ROUND_MS)
  await migration.check()
  scenario.expectNoStop()
}

class LiveSourceScenario {
  private readonly migration: Migration
  private readonly brokers: readonly number[]

  constructor(migration: Migration, brokers: readonly number[]) {
    this.migration = migration
    this.brokers = brokers
  }

  /** Mirrors in steps: the throttle stops the mirror after a few responses, at a different offset each time. */
  async copyInSteps(): Promise<void> {
    const { migration } = this
    const { draw, mover } = migration
    await migration.limitSpeed('1')
    await mover.sleep(ROUND_MS)
    await migration.begin()
    for (let steps = draw.between(2, 4); steps > 0; steps--) {
      await mover.sleep(ROUND_MS)
      await this.changeLeaders(migration.source)
      if (draw.chance(60)) await this.changeLeaders(migration.copy)
      else await migration.limitSpeed(draw.pick(['1', '500']))
      if (draw.chance(50)) await migration.write(migration.source, draw.between(1, 20))
      this.expectNoStop()
    }
  }

  /**
   * Lets the mirror copy the first records of a transaction, then deletes those records and the transaction marker from
   * the source before the marker is mirrored. The transaction's producer never writes again.
   */
  async deleteMarker(): Promise<void> {
    const { migration } = this
    const { client, draw, mover, source } = migration
    await migration.limitSpeed(null)
    const producer = client.producer({ transactionalId: 'once', transactionTimeoutMs: 600_000 })
    await producer
      .transaction(async (transaction) => {
        await transaction.send({ topic: source, partition: 0, key: 'once', value: 'deleted later' })
        await this.holdCopy()
        if (draw.chance(50)) throw new Error('changed my mind')
      })
      .catch(() => undefined)
    await migration.write(source, draw.between(1, 10))
    if (draw.chance(50)) await migration.deleteSome('all')
    else {
      await this.configure({ 'retention.ms': '1' })
      await mover.sleep(2 * ROUND_MS)
      await this.configure({ 'retention.ms': '-1' })
    }
    await migration.write(source, draw.between(5, 20))
  }

  /**
   * Lets the mirror outgrow `retention.bytes`. Compaction keeps the source far below that limit, but the mirror is not
   * compacted until well after the promotion.
   */
  async outgrowRetention(): Promise<void> {
    const { migration } = this
    const { cluster, mover, source } = migration
    await migration.create({ name: source, configs: { ...COMPACTED, 'retention.bytes': '30000' } })
    await migration.writeToEach(source)
    await migration.begin()
    await cluster.healed
    for (let records = 0; records < 30; records++) {
      await migration.retry('a key is busy', () => this.send('busy', 'x'.repeat(2_000)))
      await mover.sleep(500)
    }
    await migration.compareViews()
    await this.stopCleaners(this.brokers)
    await migration.promote(0, null)
    for (const stopped of [this.brokers, []]) {
      await this.stopCleaners(stopped)
      await this.changeLeaders(migration.copy)
      await mover.sleep(ROUND_MS)
      await migration.check()
    }
  }

  /**
   * Lets tombstones expire in the source before they are mirrored. The mirror is allowed to keep the deleted keys, but
   * it must report the problem, even after a leader change.
   */
  async expireTombstones(): Promise<void> {
    const { migration } = this
    const { cluster, draw, mover, source, copy } = migration
    await migration.create({ name: source, configs: { ...COMPACTED, 'delete.retention.ms': '8000' } })
    await migration.retry('there is a key', () => this.send('closed', 'personal data'))
    await migration.begin()
    await cluster.healed
    await this.holdCopy()
    await this.send('closed', null)
    for (let records = 0; records < 15; records++) {
      await this.send('busy', String(records))
      await mover.sleep(1_000)
    }
    if (draw.chance(70)) await this.changeLeaders(copy)
    await migration.limitSpeed(null)
    await migration.caughtUp()
    const isKept = [...(await migration.read(copy, true)).values()].includes('personal data')
    if (isKept && ![...cluster.warnings].some((warning) => warning.includes('delete.retention.ms')))
      fail('the copy keeps a key that the source has deleted, and no node has warned')
  }

  /** Promotes the mirror while a producer is already sending to it. The records must keep their order. */
  async promoteUnderProducer(): Promise<void> {
    const { migration } = this
    const { client, draw, mover, copy } = migration
    const producer = client.producer({ deliveryTimeoutMs: 600_000 })
    const sent: Promise<number | Error>[] = []
    const waiting = async (): Promise<void> => {
      for (let at = 0; at < 40; at++) {
        const record = { topic: copy, partition: 0, key: `waiting ${at}`, value: `waiting ${at}` }
        sent.push(
          producer.send(record).then(
            ({ offset }) => offset,
            (error: Error) => error,
          ),
        )
        await mover.sleep(draw.pick([0, 5, 50]))
      }
    }
    await migration.promote(0, waiting(), { isWritten: true })
    let last = -1
    for (const offset of await Promise.all(sent)) {
      if (offset instanceof Error) fail(`a producer that has waited for the promotion fails: ${offset.message}`)
      if (offset <= last) fail(`a producer that has waited for the promotion writes at ${offset} after ${last}`)
      last = offset
    }
  }

  /** Checks that mirroring has not stopped, since the source has lost no records. */
  expectNoStop(): void {
    for (const warning of this.migration.cluster.warnings)
      if (/^the copy of \S+ has stopped/.test(warning)) fail(warning)
  }

  async verify(): Promise<void> {
    const { client, mover } = this.migration
    const clusters = { source: client, target: client }
    const results = verifyMove(clusters, await movedTopics(client), { sleep: (ms) => mover.sleep(ms) })
    for await (const { partition, difference } of results)
      if (difference !== null) fail(`verify reports for partition ${partition}: ${difference}`)
  }

  /**
   * Sets a fetch quota for the brokers' mirror readers, the commands and all consumers. Each of them connects as one of
   * these two users.
   */
  throttle(bytesPerSecond: number | null): Promise<void> {
    const { migration } = this
    const quota = { quotas: { consumer_byte_rate: bytesPerSecond } }
    const changes = ['ANONYMOUS', READER.name].map((user) => ({ ...quota, entity: { user } }))
    return migration.retry('the quota is set', () => migration.client.admin.quotas.alter(changes))
  }

  /**
   * Enables compaction only on the leader of a source partition, so that the next leader still has records that the
   * current leader has removed.
   */
  async compactOnOneLeader(): Promise<void> {
    const { migration } = this
    const { partitions = [] } = (await migration.client.admin.describeTopic(migration.source).catch(() => null)) ?? {}
    const leader = partitions[migration.draw.between(0, 1)]?.leader
    await this.stopCleaners(this.brokers.filter((id) => id !== leader))
  }

  /** Disables compaction on the given brokers and enables it on all others. */
  async stopCleaners(stopped: readonly number[]): Promise<void> {
    const { migration } = this
    const changes = this.brokers.map((id) => ({
      type: 'broker' as const,
      name: String(id),
      changes: { 'log.cleaner.backoff.ms': stopped.includes(id) ? '3600000' : null },
    }))
    await migration.retry('the cleaners are set', () => migration.client.admin.configs.alter(changes))
    // Wait for any cleaner run that was already scheduled.
    await migration.mover.sleep(ROUND_MS / 2)
  }

  /** Tries to make the next replica the leader of each partition. */
  async changeLeaders(topic: string): Promise<void> {
    const { admin } = this.migration.client
    const change = async (): Promise<void> => {
      const { partitions } = await admin.describeTopic(topic)
      const moves = partitions.map(({ partition, leader, replicas }) => {
        const next = replicas.indexOf(leader) + 1
        return { partition, replicas: [...replicas.slice(next), ...replicas.slice(0, next)] }
      })
      await admin.reassign(topic, moves)
      await admin.electLeaders(
        'preferred',
        moves.map(({ partition }) => ({ topic, partition })),
      )
    }
    await change().catch(() => undefined)
  }

  /** Lets the mirror catch up with the source, then stalls it until the throttle is lifted. */
  private async holdCopy(): Promise<void> {
    const { migration } = this
    await migration.caughtUp()
    await migration.limitSpeed('1')
    await migration.mover.sleep(LOOKED_MS / 4)
    await migration.retry('the copy has a debt', () => this.send('debt', 'x'.repeat(500)))
    await migration.mover.sleep(LOOKED_MS / 4)
  }

  private send(key: string, value: string | null): Promise<unknown> {
    return this.migration.producer.send({ topic: this.migration.source, partition: 0, key, value })
  }

  private configure(configs: Readonly<Record<string, string>>): Promise<void> {
    const { migration } = this
    return migration.retry('the source is configured', () =>
      migration.client.admin.alterTopicConfigs(migration.source, configs),
    )
  }
}
