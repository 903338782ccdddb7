import { ErrorCode, errorName } from '@millrace/base'
import { FetchApi, type FetchRequest, ListOffsetsApi } from '@millrace/protocol'
import { type FetchedPartition, ReadCheck, SPECIAL_TIMES } from '../../invariants/tiers/read-check.ts'
import type { TierModel } from '../../invariants/tiers/tier-model.ts'
import type { SimClient } from '../client.ts'
import { partitionToFetch, PLAIN_FETCH } from '../fetch-request.ts'
import { ClientFetchSession } from '../fetch-session.ts'
import { committedBatches } from '../transactions/committed-reads.ts'
import { sendRequest, sleep } from '../transactions/transactional-producer.ts'
import type { TieredContext } from './context.ts'

const [, FETCH_VERSION] = FetchApi.versions
const [, LIST_VERSION] = ListOffsetsApi.versions

/**
 * A consumer that replays all partitions and looks up offsets in them. It takes leaders and epochs directly from the
 * committed metadata, so a wrong response can never be blamed on a stale leader.
 */
export class TieredReader {
  private readonly context: TieredContext
  private readonly client: SimClient
  private readonly isolationLevel: 0 | 1
  private readonly positions = new Map<TierModel, number>()
  /** The fetch sessions by broker, or null if this reader uses none. */
  private readonly sessions: ReadonlyMap<number, ClientFetchSession> | null
  private readonly partitionMaxBytes: number

  constructor(context: TieredContext, isolationLevel: 0 | 1) {
    this.context = context
    this.isolationLevel = isolationLevel
    this.client = context.machines.wire('reader', `reader-${isolationLevel}`)
    const { draw } = this.client
    this.sessions = draw.chance(50) ? new Map(context.brokers.map((id) => [id, new ClientFetchSession()])) : null
    this.partitionMaxBytes = draw.pick([300, 2_000, 1_000_000])
    this.client.begin({ wake: () => undefined })
  }

  /** Describes the partitions that were not read to their ends. */
  get behind(): readonly string[] {
    return this.unread.map(
      (model) => `${this.client.name} is at ${this.positions.get(model)} of ${model.log.end}; ${model.text}`,
    )
  }

  private get unread(): readonly TierModel[] {
    return this.context.checks.living.filter((model) => (this.positions.get(model) ?? -1) < model.log.end)
  }

  /** Reads and seeks at random until the faults end. */
  async roam(): Promise<void> {
    const { context, client, positions } = this
    const { draw } = client
    while (!context.isCalm) {
      await sleep(client, draw.around(120_000))
      if (context.checks.living.length === 0) continue
      const model = draw.pick(context.checks.living)
      const { state, end } = model.log
      if (draw.chance(this.unread.includes(model) ? 10 : 50)) positions.set(model, draw.between(0, end))
      if (!positions.has(model)) await this.lookUp(model, SPECIAL_TIMES.earliest)
      else if (draw.chance(25)) await this.lookUp(model, this.drawTime(model))
      else await this.fetch(draw.chance(10) ? draw.pick(state.replicas) : state.leader)
    }
  }

  /** Looks up an offset in every partition, then reads each from its log start to its end. */
  async readAll(): Promise<void> {
    const { client, positions } = this
    for (const model of this.context.checks.living) {
      const time = this.drawTime(model)
      positions.clear()
      // A deletion that began before the faults ended may still complete.
      do await sleep(client, 20_000)
      while (this.context.checks.living.includes(model) && !(await this.lookUp(model, time)))
    }
    positions.clear()
    for (let [model] = this.unread; model !== undefined; [model] = this.unread) {
      await (positions.has(model) ? this.fetch(model.log.state.leader) : this.lookUp(model, SPECIAL_TIMES.earliest))
      await sleep(client, 10_000)
    }
  }

  private drawTime({ content, log }: TierModel): number {
    const { draw } = this.client
    const [record] = content.records(draw.between(0, log.end))
    return record === undefined || draw.chance(40)
      ? draw.pick(Object.values(SPECIAL_TIMES))
      : record.timestamp + draw.between(-1, 1)
  }

  /**
   * Looks up the offset for a timestamp, and seeks to that offset. ListOffsets identifies topics only by name, so a
   * stale leader could respond for a deleted topic of the same name. The request is therefore sent only once the leader
   * knows the current topic.
   */
  private async lookUp(model: TierModel, timestamp: number): Promise<boolean> {
    const { topic, partition, leader } = model.log.state
    const connection = this.client.connectionTo(leader)
    if (connection === null || model.leader === undefined) return false
    const check = new ReadCheck(model, leader, this.context.checks)
    const partitions = [{ partitionIndex: partition, currentLeaderEpoch: check.epoch, timestamp }]
    const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: topic, partitions }], timeoutMs: 2_000 }
    const answer = (await sendRequest(connection, ListOffsetsApi, [LIST_VERSION, LIST_VERSION], request))?.topics[0]
      ?.partitions[0]
    if (answer?.errorCode !== ErrorCode.NONE || !check.applies) return false
    check.listed(timestamp, answer)
    if (answer.offset >= 0) this.positions.set(model, answer.offset)
    return true
  }

  /**
   * Fetches the partitions that `broker` leads. During the fault phase, sometimes also requests partitions that the
   * broker does not lead.
   */
  private async fetch(broker: number): Promise<void> {
    const { context, client, positions } = this
    const connection = client.connectionTo(broker)
    if (connection === null) return client.view.invalidate()
    const mayFollow = !context.isCalm && client.draw.chance(20)
    const checks = context.checks.living
      .filter((model) => positions.has(model) && (mayFollow || model.log.state.leader === broker))
      .map((model) => new ReadCheck(model, broker, context.checks))
    const session = this.sessions?.get(broker)
    const request = this.request(checks)
    const response = await sendRequest(
      connection,
      FetchApi,
      [FETCH_VERSION, FETCH_VERSION],
      session?.buildRequest(request, FETCH_VERSION) ?? request,
    )
    session?.handleResponse(response)
    for (const { topicId, partitions } of response?.responses ?? [])
      for (const answer of partitions) {
        const check = checks.find(
          ({ model: { log } }) => log.state.topicId === topicId && log.state.partition === answer.partitionIndex,
        )
        if (check?.applies === true) this.take(check, answer)
      }
  }

  private request(checks: readonly ReadCheck[]): FetchRequest {
    const { isolationLevel, partitionMaxBytes, positions } = this
    const { draw } = this.client
    const topics = [...Map.groupBy(checks, ({ model }) => model.log.state.topicId)].map(([topicId, own]) => ({
      topic: own[0]?.model.log.state.topic ?? '',
      topicId,
      partitions: own.map(({ model, epoch }) =>
        partitionToFetch({
          partition: model.log.state.partition,
          fetchOffset: positions.get(model) ?? 0,
          currentLeaderEpoch: epoch,
          partitionMaxBytes,
        }),
      ),
    }))
    const sizes = { minBytes: draw.pick([1, 1, 3_000]), maxBytes: draw.pick([1_000, 1_000_000, 1_000_000]) }
    return { ...PLAIN_FETCH, ...sizes, maxWaitMs: draw.pick([0, 50, 300]), isolationLevel, topics }
  }

  private take(check: ReadCheck, answer: FetchedPartition): void {
    const { context, positions, client } = this
    const { model } = check
    const from = positions.get(model) ?? 0
    check.fetched(answer, from, this.isolationLevel)
    const { next, records } = committedBatches(answer, from)
    context.counts.valuesRead += records
    positions.set(model, next)
    if (answer.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) positions.delete(model)
    else if (answer.errorCode !== ErrorCode.NONE && context.isCalm)
      context.trace(client.name, `${errorName(answer.errorCode)} at ${from} of ${model.log.name}`)
  }
}
