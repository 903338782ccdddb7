import { ErrorCode, IoError, randomUuid, sum, type Timer, type Uuid } from '@millrace/base'
import { array, int32, int64, message, nullableString, struct, uuid } from '@millrace/codec'
import {
  erasureProgress,
  erasureRefusal,
  reachedStage,
  type TopicImage,
  uncleanBrokers,
  uncleanTiers,
} from '@millrace/metadata'
import {
  api,
  type Api,
  type DescribeErasuresResponse,
  type EraseRecordsRequest,
  type EraseRecordsResponse,
  MAX_ERASED_KEYS,
} from '@millrace/protocol'
import { brokerConfigValue, parseInteger, type Properties } from '@millrace/settings'
import { type ErasureEnd, erasureHash, type ErasureRule } from '@millrace/storage'
import type { Backups } from '../backup/backups.ts'
import type { Membership } from '../controller-link/membership.ts'
import { MetadataRefresh } from '../controller-link/metadata-refresh.ts'
import type { BrokerRequests } from '../coordinators/runtime/broker-requests.ts'
import type { BrokerEnv } from '../env.ts'
import type { ReplicaSlots } from '../replicas/replica-slots.ts'
import { brokerProperties, topicSettings } from '../replicas/topic-settings.ts'
import type { Uploads } from '../tiering/uploads.ts'
import type { DiskErasure } from './disk-erasure.ts'
import type { ErasureUpdates } from './erasure-updates.ts'
import type { KnownErasure, KnownErasures } from './known-erasures.ts'
import type { BrokerErasures } from './types.ts'

const TICK_US = 200_000
const MAX_HEADERS = 8
const MAX_HEADER_LENGTH = 256
/** Each length of a prefix costs one hash per record. */
const MAX_PREFIX_LENGTHS = 64
const STATUS_TIMEOUT_US = 2_000_000
const STATE = { key: 10_040, versions: [0, 0], flexible: 0 } as const

/** Asks a broker where the partitions of some topics end that it leads, and how far it is with their erasures. */
const ErasureStateApi = api(
  message({ ...STATE, name: 'ErasureStateRequest', fields: { topicIds: array(uuid) } }),
  message({
    ...STATE,
    name: 'ErasureStateResponse',
    fields: {
      topics: array(
        struct({
          ends: array(struct({ partition: int32, epoch: int32, endOffset: int64 })),
          checkedBytes: int64,
          totalBytes: int64,
          problem: nullableString,
        }),
      ),
    },
  }),
)
type TopicState = (typeof ErasureStateApi extends Api<infer _, infer Response> ? Response : never)['topics'][number]

export interface ErasuresDeps {
  readonly known: KnownErasures
  readonly disks: DiskErasure
  readonly updates: ErasureUpdates
  readonly membership: Membership
  readonly requests: BrokerRequests
  readonly slots: ReplicaSlots
  readonly uploads: Uploads | null
  readonly backups: Backups | null
}

/** Serves the requests for erasures, and reports this broker's progress. See docs/internals/erasure.md. */
export class Erasures implements BrokerErasures {
  readonly #env: BrokerEnv
  readonly #deps: ErasuresDeps
  readonly #refresh: MetadataRefresh
  #seen: unknown = null
  #timer: Timer | null = null
  #isReporting = false
  #isStopped = false

  constructor(env: BrokerEnv, deps: ErasuresDeps) {
    this.#env = env
    this.#deps = deps
    this.#refresh = new MetadataRefresh({ controller: deps.membership, config: env.config })
    deps.requests.serve(ErasureStateApi, ({ topicIds }, respond) =>
      respond({ topics: topicIds.map((topicId) => this.#stateOf(topicId)) }),
    )
  }

  imageChanged(): void {
    const { known, uploads } = this.#deps
    if (known.topics.size === 0 || known.topics === this.#seen) return
    this.#seen = known.topics
    uploads?.checkAll()
    this.#tick()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  filter(log: { topicId: Uuid; partition: number }, batch: Uint8Array): Uint8Array | null {
    return this.#deps.known.erase(log, batch)
  }

  async erase(request: EraseRecordsRequest): Promise<EraseRecordsResponse> {
    const { membership, known, updates } = this.#deps
    const { image } = membership
    const { id, keyHeader, headers, keySuffixBytes, before } = request
    const problem = requestProblem(request)
    if (problem !== null) return fail(ErrorCode.INVALID_REQUEST, problem)
    const recorded = image.table('erasure').get(id)
    if (recorded?.topic === request.topic) return succeed(recorded.keepsTombstones)
    const topic = image.topicByName(request.topic)
    if (topic === null) return fail(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 'the topic does not exist')
    const refusal = erasureRefusal(image, topic.name)
    if (refusal !== null) return fail(ErrorCode.POLICY_VIOLATION, refusal)
    const { cleanupPolicy } = topicSettings(image, topic.name, this.#properties).log
    const keepsTombstones = request.keepsTombstones || cleanupPolicy.includes('compact')
    if (before.length > topic.partitions.length)
      return fail(
        ErrorCode.INVALID_REQUEST,
        `the topic has only ${topic.partitions.length} partitions, not ${before.length}`,
      )
    if (request.validateOnly) return succeed(keepsTombstones)
    // With one secret for all erasures of a topic, each key is hashed once.
    const secret = known.topics.get(topic.id)?.all.at(-1)?.secret ?? randomUuid(this.#env.world.random)
    const rule = {
      secret,
      hashes: hashKeys(secret, request),
      keyHeader,
      headers,
      keySuffixBytes,
      keepsTombstones,
      before,
    }
    const ends = await this.#findEnds(topic)
    const missing = ends.indexOf(undefined)
    if (missing >= 0) return fail(ErrorCode.LEADER_NOT_AVAILABLE, `${topic.name}-${missing} has no working leader`)
    const requestedMs = Math.floor(this.#env.world.clock.wallMs())
    const erasure = { ...rule, topicId: topic.id, topic: topic.name, requestedMs, ends: ends as ErasureEnd[] }
    return { ...(await updates.begin(id, erasure)), keepsTombstones }
  }

  async describe(ids: readonly Uuid[] | null): Promise<DescribeErasuresResponse['erasures']> {
    const { known, membership } = this.#deps
    if (ids === null || ids.some((id) => !membership.image.table('erasure').has(id)))
      await new Promise((resolve) => this.#refresh.refresh(resolve))
    const wanted = ids && new Set(ids)
    const isWanted = ({ id }: KnownErasure): boolean => wanted?.has(id) !== false
    const topicIds = [...new Set(known.unfinished.filter(isWanted).map(({ topicId }) => topicId))]
    const brokers = topicIds.length === 0 ? [] : [...membership.image.brokers.keys()]
    const states = await Promise.all(brokers.map((broker) => this.#ask(broker, topicIds)))
    return [...known.topics.values()]
      .flatMap(({ all }) => all.filter(isWanted))
      .sort((a, b) => a.requestedMs - b.requestedMs)
      .map((erasure) => {
        const at = topicIds.indexOf(erasure.topicId)
        return this.#describe(erasure, new Map(brokers.map((broker, index) => [broker, states[index]?.[at]])))
      })
  }

  #describe(
    erasure: KnownErasure,
    states: ReadonlyMap<number, TopicState | undefined>,
  ): DescribeErasuresResponse['erasures'][number] {
    const { image } = this.#deps.membership
    const { id, topic, requestedMs, stage, hashes } = erasure
    const progress = erasureProgress(image, id)
    const { finishedMs } = progress
    const pendingBrokers = uncleanBrokers(image, progress)
    const asked = [...states].filter(([broker]) =>
      stage === 'logs' ? pendingBrokers.includes(broker) : finishedMs < 0,
    )
    const count = (isPrefix: boolean): number =>
      sum(hashes.map(({ prefixLength, values }) => (prefixLength >= 0 === isPrefix ? values.length : 0)))
    const retentionMs = parseInteger(brokerConfigValue(this.#properties, 'backup.retention.ms'))
    return {
      id,
      topic,
      keys: count(false),
      prefixes: count(true),
      stage,
      requestedMs,
      finishedMs,
      backupsExpireMs: stage === 'done' ? finishedMs + retentionMs : -1,
      cleanBrokers: progress.brokers.map((broker) => broker.id).filter((broker) => !pendingBrokers.includes(broker)),
      pendingBrokers,
      pendingTiers: uncleanTiers(image, erasure, progress).length,
      checkedBytes: sum(asked.map(([, state]) => Math.min(state?.checkedBytes ?? 0, state?.totalBytes ?? 0))),
      totalBytes: sum(asked.map(([, state]) => state?.totalBytes ?? 0)),
      problems: asked.flatMap(([broker, state]) => {
        const isAwaited = state === undefined && stage === 'logs'
        const message = isAwaited
          ? 'it does not respond; start it, or wipe and unregister it'
          : (state?.problem ?? null)
        return message === null ? [] : [{ broker, message }]
      }),
    }
  }

  /** Returns the log ends of the leaders, which include the records that only they have acknowledged so far. */
  async #findEnds({ id, partitions }: TopicImage): Promise<(ErasureEnd | undefined)[]> {
    const ends = partitions.map((): ErasureEnd | undefined => undefined)
    const leaders = [...new Set(partitions.map(({ leader }) => leader))]
    for (const states of await Promise.all(leaders.map((leader) => this.#ask(leader, [id]))))
      for (const { partition, ...end } of states?.[0]?.ends ?? [])
        if (end.epoch === partitions[partition]?.leaderEpoch) ends[partition] = end
    return ends
  }

  #ask(broker: number, topicIds: readonly Uuid[]): Promise<readonly TopicState[] | undefined> {
    return new Promise((resolve) => {
      const timer = this.#env.world.timers.after(STATUS_TIMEOUT_US, () => resolve(undefined))
      this.#deps.requests.send(broker, ErasureStateApi, { topicIds }, (response) => {
        timer.cancel()
        resolve(response?.topics)
      })
    })
  }

  #stateOf(topicId: Uuid): TopicState {
    const { slots, disks, uploads, backups, known } = this.#deps
    const ends = [...slots.slotsOf(topicId)].flatMap(({ replica }) =>
      replica?.leaderError() === ErrorCode.NONE
        ? [{ partition: replica.partition, epoch: replica.machine.leaderEpoch, endOffset: replica.log.endOffset }]
        : [],
    )
    const { checkedBytes = 0, totalBytes = 0, problem = null } = disks.progressOf(topicId) ?? {}
    const awaitsBackup = known.unfinished.some((erasure) => erasure.topicId === topicId && erasure.stage === 'backup')
    const later = uploads?.erasureProblem(topicId) ?? (awaitsBackup ? backups?.erasureProblem : null)
    return { ends, checkedBytes, totalBytes, problem: problem ?? later ?? null }
  }

  #tick(): void {
    const { known, disks } = this.#deps
    this.#timer?.cancel()
    if (this.#isStopped) return
    disks.check()
    if (!this.#isReporting) this.#report()
    if (known.unfinished.length > 0 || !disks.isIdle)
      this.#timer = this.#env.world.timers.after(TICK_US, () => this.#tick())
  }

  /** Sends a report if the metadata lacks something that this broker knows, or if an erasure can move on. */
  #report(): void {
    const { known, disks, membership, uploads, updates } = this.#deps
    const { image } = membership
    const logs = known.unfinished.filter(({ id, stage }) => stage === 'logs' && disks.isClean(id)).map(({ id }) => id)
    const tiers = uploads?.erasedTiers() ?? []
    const hasNews = (erasure: KnownErasure): boolean => {
      const progress = erasureProgress(image, erasure.id)
      const isRecorded = !uncleanBrokers(image, progress).includes(this.#env.config.nodeId)
      const differs = erasure.stage === 'logs' && isRecorded !== disks.isClean(erasure.id)
      return differs || reachedStage(image, erasure, progress) !== erasure.stage
    }
    if (!membership.applied || (tiers.length === 0 && !known.unfinished.some(hasNews))) return
    this.#isReporting = true
    void updates
      .report({ logs, tiers })
      // The next tick tries again.
      .catch((error: unknown) => {
        if (!(error instanceof IoError)) throw error
      })
      .then(() => (this.#isReporting = false))
  }

  get #properties(): Properties {
    const { nodeId, properties } = this.#env.config
    return brokerProperties(this.#deps.membership.image, nodeId, properties)
  }
}

function succeed(keepsTombstones: boolean): EraseRecordsResponse {
  return { errorCode: ErrorCode.NONE, errorMessage: null, keepsTombstones }
}

function fail(errorCode: ErrorCode, errorMessage: string): EraseRecordsResponse {
  return { errorCode, errorMessage, keepsTombstones: false }
}

function requestProblem(request: EraseRecordsRequest): string | null {
  const { keys, prefixes, keyHeader, headers, keySuffixBytes, before } = request
  if (keySuffixBytes < 0 || before.some((offset) => offset < 0)) return 'a suffix length or an offset is negative'
  const count = keys.length + prefixes.length
  if (count === 0 || count > MAX_ERASED_KEYS)
    return `an erasure has 1 to ${MAX_ERASED_KEYS} keys and prefixes, not ${count}`
  const lengths = new Set(prefixes.map(({ length }) => length))
  if (lengths.has(0)) return 'an empty prefix would erase every key; delete the records or the topic instead'
  if (lengths.size > MAX_PREFIX_LENGTHS) return `the prefixes of an erasure have at most ${MAX_PREFIX_LENGTHS} lengths`
  const texts = [keyHeader ?? '', ...headers.flatMap(({ key, value }) => [key, value])]
  if (headers.length <= MAX_HEADERS && texts.every(({ length }) => length <= MAX_HEADER_LENGTH)) return null
  return `an erasure names at most ${MAX_HEADERS} headers of up to ${MAX_HEADER_LENGTH} characters`
}

function hashKeys(secret: Uuid, { keys, prefixes }: EraseRecordsRequest): ErasureRule['hashes'] {
  const groups = [[-1, keys] as const, ...Map.groupBy(prefixes, ({ length }) => length)]
  return groups
    .filter(([, group]) => group.length > 0)
    .map(([prefixLength, group]) => ({
      prefixLength,
      values: [...new Set(group.map((key) => erasureHash(secret, key)))],
    }))
}
