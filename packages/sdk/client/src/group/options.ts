import { argument, MillraceError } from '@millrace/base'
import type { FetchEvent, PerTopic } from '../consumer/fetch-requests.ts'
import { type ConsumerOptions, FETCHING, FETCHING_DEFAULTS, FETCHING_ELSEWHERE } from '../consumer/options.ts'
import { abortSignal, callback, check, topicName, withDefaults } from '../options.ts'
import { DECODING, type DecodingOptions } from '../records/decoder.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { RebalanceEvent } from '../telemetry/telemetry.ts'
import type { AssignorName } from './membership/assignors.ts'
import { type Assignor, ASSIGNOR, roundRobinAssignor } from './membership/custom-assignors.ts'
import type { MembershipEvent } from './membership/membership.ts'

const { flag, listOf, numberAtLeast, objectOf, oneOf, optional, text } = argument

/** Options of a consumer that is a member of a group. */
export interface GroupConsumerOptions<K = Uint8Array, V = Uint8Array>
  extends
    DecodingOptions<K, V>,
    Pick<
      ConsumerOptions,
      | 'maxWaitMs'
      | 'minBytes'
      | 'rack'
      | 'maxPartitionBytes'
      | 'maxBatchRecords'
      | 'prefetchBytes'
      | 'committedOnly'
      | 'stallTimeoutMs'
    > {
  /** The group's name. Its members share the partitions of the topics. */
  readonly group: string
  /**
   * Topic names, or patterns that match a whole name. Patterns never match the `deadLetter` topic. Topics that are
   * created later are found within seconds.
   */
  readonly topics: readonly (string | RegExp)[]
  /**
   * Where to start in a partition for which the group has committed no offset. Default `earliest`. With `latest`,
   * partitions that are added after the group has started are still read from their first record.
   */
  readonly from?: PerTopic<'earliest' | 'latest'>
  /**
   * With `end`, the consumer closes when the group has handled the records that exist when the consumer starts. By
   * default it keeps reading.
   */
  readonly until?: 'end'
  /**
   * What to do if the position is out of range, or the topic was deleted and recreated. By default, the consumer stops
   * with OFFSET_OUT_OF_RANGE if records were deleted before the group read them, and otherwise acts as with `earliest`.
   * `nearest` is like `earliest`, but a position beyond the end of the log moves to the end.
   */
  readonly onOutOfRange?: PerTopic<'earliest' | 'latest' | 'nearest' | 'fail'>
  /**
   * Whether to commit a partition's start offset before any record has been handled. If this is false and `from` is
   * `latest`, a restart or rebalance before the first commit starts at the log end again, and skips the records written
   * in between. Default true.
   */
  readonly commitStart?: PerTopic<boolean>
  /**
   * When offsets are committed. With `handled` (the default), the offsets of handled records are committed every
   * `commitIntervalMs`, before a partition is revoked, and at close. With `manual`, the application must call
   * `commit()`.
   */
  readonly commit?: 'handled' | 'manual'
  /**
   * How often the offsets of handled records are committed, in milliseconds. After a crash, the records since the last
   * commit are delivered again. Default 1 s.
   */
  readonly commitIntervalMs?: number
  /** Makes this a static member: it keeps its partitions while it restarts. Each member needs its own id. */
  readonly instanceId?: string
  /**
   * The group protocol. `auto`, the default, uses KIP-848 if the broker supports it, and the classic protocol
   * otherwise.
   */
  readonly protocol?: 'auto' | 'consumer' | 'classic'
  /**
   * The partition assignor of a classic group, or a list of custom assignors in order of preference. All members must
   * have an assignor in common. `round-robin` and custom assignors select the classic protocol. Default
   * `cooperative-sticky`.
   */
  readonly assignor?: 'cooperative-sticky' | 'range' | 'round-robin' | readonly Assignor[]
  /**
   * The heartbeat interval in a classic group, which is at most a third of the session timeout. (With KIP-848, the
   * broker sets the interval.) Default 3 s.
   */
  readonly heartbeatIntervalMs?: number
  /**
   * A classic member that sends no heartbeat for this long is removed. (With KIP-848 the broker decides.) Default 45 s.
   */
  readonly sessionTimeoutMs?: number
  /**
   * How long the group waits for this member to finish its in-progress records and revoke partitions. Default 5
   * minutes.
   */
  readonly rebalanceTimeoutMs?: number
  /**
   * Called when the member joins, when a rebalance starts, and after each successful heartbeat. Setting this option
   * selects the classic protocol. The callback is not awaited, but if it fails, the consumer stops.
   */
  readonly onMembership?: (event: MembershipEvent) => unknown
  /** Called for each fetch request and response. It is not awaited, but an error stops the consumer. */
  readonly onFetch?: (event: FetchEvent) => unknown
  /**
   * Called after each assignment change, before the first record of new partitions. A returned promise is not awaited,
   * but an error stops the consumer.
   */
  readonly onRebalance?: (event: RebalanceEvent) => unknown
  /**
   * Called before partitions are revoked, including at close, once none of their records is being handled. The group
   * waits for the returned promise, so that an application with `commit: 'manual'` can store and commit its buffered
   * records. Not called when the group has removed this member.
   */
  readonly onRevoke?: (partitions: readonly TopicPartition[]) => unknown
  /**
   * Called when a partition's topic has been deleted and recreated with the same name, before the first record of the
   * new topic is delivered. Offsets from the deleted topic are invalid in the new topic, so an application with
   * `commit: 'manual'` must not commit them any more.
   */
  readonly onRecreated?: (partition: TopicPartition) => void
  /**
   * Aborting this signal closes the consumer. The consumer finishes and commits the records in progress, and leaves the
   * group.
   */
  readonly signal?: AbortSignal
}

/** The options with their defaults. */
export type GroupSettings = Required<
  Omit<
    GroupConsumerOptions,
    | 'until'
    | 'rack'
    | 'onOutOfRange'
    | 'maxBatchRecords'
    | 'stallTimeoutMs'
    | 'instanceId'
    | 'onRebalance'
    | 'onRevoke'
    | 'onMembership'
    | 'onFetch'
    | 'assignor'
    | 'heartbeatIntervalMs'
    | 'onRecreated'
    | 'signal'
    | 'key'
    | 'value'
    | 'onUndecodable'
    | 'commit'
  >
> & {
  readonly onOutOfRange: NonNullable<GroupConsumerOptions['onOutOfRange']> | null
  readonly rack?: string | undefined
  readonly maxBatchRecords?: number | undefined
  readonly instanceId: string | null
  readonly assignor: AssignorName | readonly Assignor[]
  readonly heartbeatIntervalMs?: number
  /** The commit mode. It switches to `manual` when transactions commit the offsets. */
  commit: 'handled' | 'manual'
}

const topicOrPattern: argument.Validator = {
  expected: 'a topic name or a regular expression',
  fits: (value) => topicName.fits(value) || value instanceof RegExp,
}

export const TOPICS = listOf(topicOrPattern, 'a list of topics, such as ["orders"]')

/**
 * Extends the `usual` validator to also accept values for which `isAdvanced` is true, such as a function in place of a
 * string. Error messages mention only the usual values.
 */
function orElse(usual: argument.Validator, isAdvanced: (value: unknown) => boolean): argument.Validator {
  return optional({ ...usual, fits: (value) => isAdvanced(value) || usual.fits(value) })
}

const GROUP_CONSUMER_OPTIONS = objectOf<GroupConsumerOptions>(
  "options, as in client.consumer({ group: 'billing', topics: ['orders'] })",
  {
    group: text,
    topics: TOPICS,
    from: orElse(oneOf('earliest', 'latest'), callback.fits),
    until: optional(oneOf('end')),
    commitStart: orElse(flag, callback.fits),
    commit: optional(oneOf('handled', 'manual')),
    commitIntervalMs: optional(numberAtLeast(1)),
    instanceId: optional(text),
    protocol: optional(oneOf('auto', 'consumer', 'classic')),
    assignor: orElse(
      oneOf('cooperative-sticky', 'range', 'round-robin'),
      (list) => Array.isArray(list) && list.length > 0,
    ),
    heartbeatIntervalMs: optional(numberAtLeast(1)),
    onMembership: optional(callback),
    onFetch: optional(callback),
    sessionTimeoutMs: optional(numberAtLeast(1)),
    rebalanceTimeoutMs: optional(numberAtLeast(1)),
    onRebalance: optional(callback),
    onRevoke: optional(callback),
    onRecreated: optional(callback),
    signal: optional(abortSignal),
    ...DECODING,
    ...FETCHING,
    onOutOfRange: orElse(oneOf('earliest', 'latest', 'nearest', 'fail'), callback.fits),
  },
  {
    instead: {
      assign: 'a group assigns the partitions; omit group to read specific ones',
      topic: 'use topics, which is a list',
      fromBeginning: 'use from: "earliest", which is the default',
      'auto.offset.reset': 'use from',
      autoCommit: 'use commit',
      'enable.auto.commit': 'use commit',
      autoCommitInterval: 'use commitIntervalMs',
      groupInstanceId: 'use instanceId',
      sessionTimeout: 'use sessionTimeoutMs',
      rebalanceTimeout: 'use rebalanceTimeoutMs',
      partitionAssigners: 'use assignor',
      ...FETCHING_ELSEWHERE,
    },
  },
)

const DEFAULTS = {
  from: 'earliest' as const,
  commit: 'handled' as const,
  commitStart: true,
  commitIntervalMs: 1_000,
  protocol: 'auto' as const,
  assignor: 'cooperative-sticky' as const,
  sessionTimeoutMs: 45_000,
  rebalanceTimeoutMs: 300_000,
  ...FETCHING_DEFAULTS,
  onOutOfRange: null,
  instanceId: null,
}

/** Validates the options and applies their defaults. Throws `MillraceError` CONFIG_INVALID for invalid options. */
export function groupSettings<K, V>(options: GroupConsumerOptions<K, V>): GroupSettings {
  check('client.consumer', GROUP_CONSUMER_OPTIONS, options)
  const settings: GroupSettings = withDefaults(DEFAULTS, options)
  const assignor = options.assignor === 'round-robin' ? [roundRobinAssignor] : (options.assignor ?? DEFAULTS.assignor)
  if (typeof assignor !== 'string') for (const custom of assignor) check('client.consumer: assignor', ASSIGNOR, custom)
  else if (options.onMembership === undefined) return settings
  if (options.protocol !== 'consumer') return { ...settings, assignor, protocol: 'classic' }
  const option = typeof assignor === 'string' ? 'onMembership' : 'this assignor'
  throw new MillraceError('CONFIG_INVALID', `client.consumer: ${option} needs the classic protocol`, {
    fix: "Remove protocol: 'consumer'.",
  })
}
