import type { Uuid } from '@millrace/base'

/** The settings of server.properties that a group coordinator uses; times are in milliseconds. */
export interface GroupsConfig {
  /** `group.min.session.timeout.ms` and `group.max.session.timeout.ms`: the limits for classic members. */
  readonly minSessionTimeoutMs: number
  readonly maxSessionTimeoutMs: number
  /** `group.initial.rebalance.delay.ms` */
  readonly initialRebalanceDelayMs: number
  /** `group.max.size` */
  readonly maxSize: number
  /** `offset.metadata.max.bytes` */
  readonly maxMetadataBytes: number
  /** `offsets.retention.minutes`, in milliseconds. */
  readonly offsetsRetentionMs: number
  /** `offsets.retention.check.interval.ms` */
  readonly offsetsCheckMs: number
  /** `group.consumer.*`: the settings of consumer groups (KIP-848). */
  readonly consumer: ConsumerTiming & {
    /**
     * The settings of one group, where it has its own. Read at each use, so that a change applies from the next
     * heartbeat.
     */
    timesOf?(groupId: string): ConsumerTiming
    readonly maxSize: number
    /** The first one is the default. */
    readonly assignors: readonly ('uniform' | 'range')[]
    /** `group.consumer.migration.policy` */
    readonly migrationPolicy: MigrationPolicy
  }
  /** `group.share.*`: the settings of share groups (KIP-932), and where their delivery state is. */
  readonly share: {
    /** Read at each use, so that a change applies from the next heartbeat. */
    timesOf(groupId: string): ShareTiming
    readonly maxSize: number
    readonly states: ShareStateStore
  }
}

/** The timing of a share group, in milliseconds. */
export type ShareTiming = Pick<ConsumerTiming, 'sessionTimeoutMs' | 'heartbeatIntervalMs'>

/** `__share_group_state`, as the group coordinator sees it. */
export interface ShareStateStore {
  /** Whether the topic exists. If not, it is being created. */
  isAvailable(): boolean
  /** Applies the changes, and reports the result to `GroupShard.shareRoundEnded`. It is called as a response is: once the intent is committed. */
  change(round: ShareStateRound): void
}

/** Changes to the delivery state of one group, each of another partition. They can be repeated. */
export interface ShareStateRound {
  readonly groupId: string
  readonly changes: readonly ShareStateChange[]
}

export interface ShareStateChange {
  /** `create` keeps a state that exists, `reset` replaces it. */
  readonly action: 'create' | 'reset' | 'delete'
  readonly topicId: Uuid
  readonly partition: number
  /** -1 leaves it to `share.auto.offset.reset`. */
  readonly startOffset: number
}

/** The timing of a consumer group (KIP-848), in milliseconds. */
export interface ConsumerTiming {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  /** The minimum interval between two assignments of a group. */
  readonly assignmentIntervalMs: number
}

/**
 * Which groups may change their type while they have members: classic to consumer (`upgrade`), consumer to classic
 * (`downgrade`), both, or none.
 */
export type MigrationPolicy = 'bidirectional' | 'upgrade' | 'downgrade' | 'disabled'

/** The topics of the cluster, as of the broker's current metadata. */
export interface TopicsView {
  /** Increases with every topic that is created or deleted, or gets more partitions. */
  readonly version: number
  byName(name: string): TopicInfo | null
  byId(id: Uuid): TopicInfo | null
  names(): Iterable<string>
  /** The names of the topics that have changed after this version; null if that is no longer known. */
  changedSince(version: number): ReadonlySet<string> | null
}

export interface TopicInfo {
  readonly id: Uuid
  readonly name: string
  readonly partitions: number
}
