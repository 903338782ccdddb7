import { movedTopics, verifyMove } from '@millrace/migration'
import { READER } from '../run/sim-node.ts'
import { broken, LOOKED_MS, type Move } from './move.ts'
import type { Habit } from '../run/move-plan.ts'

const SHORT_SEGMENTS = { 'segment.ms': '400' }
const COMPACTED = { ...SHORT_SEGMENTS, 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': '0' }
/** Long enough for the brokers to use a new setting, and for a round of retention and compaction. */
const ROUND_MS = 3_000

/** Migrates a topic whose source has this behaviour, and perhaps others. Leaders change on both sides, and consumers of both must see the same. */
export async function moveLivingSource(move: Move, habit: Habit, brokers: readonly number[]): Promise<void> {
  const { cluster, draw } = move
  const story = new Story(move, brokers)
  if (habit === 'copy outgrows its retention') return story.outgrowRetention()
  if (habit === 'tombstones expire') return story.expireTombstones()
  const has = (one: Habit): boolean => habit === one || draw.chance(30)
  const isThrottled = has('reads are throttled')
  await move.create({ name: move.source, configs: move.isCompacted ? COMPACTED : SHORT_SEGMENTS })
  if (draw.chance(40)) await cluster.healed
  if (move.isCompacted) await story.compactOnOneLeader()
  for (let rounds = draw.between(3, 6); rounds > 0; rounds--) {
    await move.write(move.source, draw.between(10, 30))
    await move.mover.sleep(500)
  }
  // Without a low quota the first response would have the whole log.
  await story.throttle(move.isCompacted || isThrottled ? draw.pick([20, 60]) : null)
  await story.copyInSteps()
  await story.throttle(isThrottled ? draw.pick([300, 1_000]) : null)
  if (has('markers are deleted')) await story.deleteMarker()
  await move.limitSpeed(null)
  await story.stopCleaners([])
  await cluster.healed
  story.expectNoStop()
  await move.compareViews()
  await story.verify()
  await story.promoteUnderProducer()
  await story.throttle(null)
  await move.write(move.copy, draw.between(5, 40))
  await story.changeLeaders(move.copy)
  await move.mover.sleep(ROUND_MS)
  await move.check()
  story.expectNoStop()
}

class Story {
  private readonly move: Move
  private readonly brokers: readonly number[]

  constructor(move: Move, brokers: readonly number[]) {
    this.move = move
    this.brokers = brokers
  }

  /** The throttle stops the copy after a few responses, each time at another offset of the source. */
  async copyInSteps(): Promise<void> {
    const { move } = this
    const { draw, mover } = move
    await move.limitSpeed('1')
    await mover.sleep(ROUND_MS)
    await move.begin()
    for (let steps = draw.between(2, 4); steps > 0; steps--) {
      await mover.sleep(ROUND_MS)
      await this.changeLeaders(move.source)
      if (draw.chance(60)) await this.changeLeaders(move.copy)
      else await move.limitSpeed(draw.pick(['1', '500']))
      if (draw.chance(50)) await move.write(move.source, draw.between(1, 20))
      this.expectNoStop()
    }
  }

  /** The copy has the first records of a transaction whose producer never writes again, and the source deletes them together with the marker. */
  async deleteMarker(): Promise<void> {
    const { move } = this
    const { client, draw, mover, source } = move
    await move.limitSpeed(null)
    const producer = client.producer({ transactionalId: 'once', transactionTimeoutMs: 600_000 })
    await producer
      .transaction(async (transaction) => {
        await transaction.send({ topic: source, partition: 0, key: 'once', value: 'deleted later' })
        await this.holdCopy()
        if (draw.chance(50)) throw new Error('changed my mind')
      })
      .catch(() => undefined)
    await move.write(source, draw.between(1, 10))
    if (draw.chance(50)) await move.deleteSome('all')
    else {
      await this.configure({ 'retention.ms': '1' })
      await mover.sleep(2 * ROUND_MS)
      await this.configure({ 'retention.ms': '-1' })
    }
    await move.write(source, draw.between(5, 20))
  }

  /** Compaction keeps the source far below `retention.bytes`, and comes late after the promotion. */
  async outgrowRetention(): Promise<void> {
    const { move } = this
    const { cluster, mover, source } = move
    await move.create({ name: source, configs: { ...COMPACTED, 'retention.bytes': '30000' } })
    await move.writeToEach(source)
    await move.begin()
    await cluster.healed
    for (let records = 0; records < 30; records++) {
      await move.repeat('a key is busy', () => this.send('busy', 'x'.repeat(2_000)))
      await mover.sleep(500)
    }
    await move.compareViews()
    await this.stopCleaners(this.brokers)
    await move.promote(0, null)
    for (const stopped of [this.brokers, []]) {
      await this.stopCleaners(stopped)
      await this.changeLeaders(move.copy)
      await mover.sleep(ROUND_MS)
      await move.check()
    }
  }

  /** A copy may keep a key whose tombstone it has missed, but not silently, whoever leads it by then. */
  async expireTombstones(): Promise<void> {
    const { move } = this
    const { cluster, draw, mover, source, copy } = move
    await move.create({ name: source, configs: { ...COMPACTED, 'delete.retention.ms': '8000' } })
    await move.repeat('there is a key', () => this.send('closed', 'personal data'))
    await move.begin()
    await cluster.healed
    await this.holdCopy()
    await this.send('closed', null)
    for (let records = 0; records < 15; records++) {
      await this.send('busy', String(records))
      await mover.sleep(1_000)
    }
    if (draw.chance(70)) await this.changeLeaders(copy)
    await move.limitSpeed(null)
    await move.caughtUp()
    const isKept = [...(await move.read(copy, true)).values()].includes('personal data')
    if (isKept && ![...cluster.warnings].some((warning) => warning.includes('delete.retention.ms')))
      broken('the copy keeps a key that the source has deleted, and no node has warned')
  }

  /** A producer has the new address before the promotion. Its records keep their order. */
  async promoteUnderProducer(): Promise<void> {
    const { move } = this
    const { client, draw, mover, copy } = move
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
    await move.promote(0, waiting(), { isWritten: true })
    let last = -1
    for (const offset of await Promise.all(sent)) {
      if (offset instanceof Error) broken(`a producer that has waited for the promotion fails: ${offset.message}`)
      if (offset <= last) broken(`a producer that has waited for the promotion writes at ${offset} after ${last}`)
      last = offset
    }
  }

  /** The source has lost nothing. */
  expectNoStop(): void {
    for (const warning of this.move.cluster.warnings) if (/^the copy of \S+ has stopped/.test(warning)) broken(warning)
  }

  async verify(): Promise<void> {
    const { client, mover } = this.move
    const clusters = { source: client, target: client }
    const results = verifyMove(clusters, await movedTopics(client), { sleep: (ms) => mover.sleep(ms) })
    for await (const { partition, difference } of results)
      if (difference !== null) broken(`verify reports for partition ${partition}: ${difference}`)
  }

  /** The quota is for each client: the brokers' readers of the source, the commands, and the consumers of both sides. */
  throttle(bytesPerSecond: number | null): Promise<void> {
    const { move } = this
    const quota = { quotas: { consumer_byte_rate: bytesPerSecond } }
    const changes = ['ANONYMOUS', READER.name].map((user) => ({ ...quota, entity: { user } }))
    return move.repeat('the quota is set', () => move.client.admin.quotas.alter(changes))
  }

  /** Only the leader of one partition of the source compacts, so the next one has more records. */
  async compactOnOneLeader(): Promise<void> {
    const { move } = this
    const { partitions = [] } = (await move.client.admin.describeTopic(move.source).catch(() => null)) ?? {}
    const leader = partitions[move.draw.between(0, 1)]?.leader
    await this.stopCleaners(this.brokers.filter((id) => id !== leader))
  }

  /** These brokers do not compact any more, and the others do. */
  async stopCleaners(stopped: readonly number[]): Promise<void> {
    const { move } = this
    const changes = this.brokers.map((id) => ({
      type: 'broker' as const,
      name: String(id),
      changes: { 'log.cleaner.backoff.ms': stopped.includes(id) ? '3600000' : null },
    }))
    await move.repeat('the cleaners are set', () => move.client.admin.configs.alter(changes))
    // A cleaner that was about to run still does.
    await move.mover.sleep(ROUND_MS / 2)
  }

  /** Tries to make the next replica the leader of each partition. */
  async changeLeaders(topic: string): Promise<void> {
    const { admin } = this.move.client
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

  /** Lets the copy get all that the source has, and nothing more until the throttle is lifted. */
  private async holdCopy(): Promise<void> {
    const { move } = this
    await move.caughtUp()
    await move.limitSpeed('1')
    await move.mover.sleep(LOOKED_MS / 4)
    await move.repeat('the copy has a debt', () => this.send('debt', 'x'.repeat(500)))
    await move.mover.sleep(LOOKED_MS / 4)
  }

  private send(key: string, value: string | null): Promise<unknown> {
    return this.move.producer.send({ topic: this.move.source, partition: 0, key, value })
  }

  private configure(configs: Readonly<Record<string, string>>): Promise<void> {
    const { move } = this
    return move.repeat('the source is configured', () => move.client.admin.alterTopicConfigs(move.source, configs))
  }
}
