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
     * Returns a group's timing settings, including per-group overrides. Called on each use, so that a change applies
     * from the next heartbeat.
     */
    timesOf?(groupId: string): ConsumerTiming
    readonly maxSize: number
    /** The allowed assignors. The first is the default. */
    readonly assignors: readonly ('uniform' | 'range')[]
    /** `group.consumer.migration.policy` */
    readonly migrationPolicy: MigrationPolicy
  }
  /** The `group.share.*` settings of share groups (KIP-932), and the store for their delivery state. */
  readonly share: {
    /** Returns a group's timing settings. Called on each use, so that a change applies from the next heartbeat. */
    timesOf(groupId: string): ShareTiming
    readonly maxSize: number
    readonly states: ShareStateStore
  }
}

/** The timing of a share group, in milliseconds. */
export type ShareTiming = Pick<ConsumerTiming, 'sessionTimeoutMs' | 'heartbeatIntervalMs'>

/** The group coordinator's interface to `__share_group_state`. */
export interface ShareStateStore {
  /** Whether `__share_group_state` exists. False means that it is still being created. */
  isAvailable(): boolean
  /**
   * Applies the changes and reports the result to `GroupShard.shareRoundEnded`. Before calling this method, the
   * coordinator commits a record of the intended changes.
   */
  change(round: ShareStateRound): void
}

/** A set of idempotent changes to one group's delivery state, with at most one change per partition. */
export interface ShareStateRound {
  readonly groupId: string
  readonly changes: readonly ShareStateChange[]
}

export interface ShareStateChange {
  /** `create` leaves existing state untouched, whereas `reset` replaces it. */
  readonly action: 'create' | 'reset' | 'delete'
  readonly topicId: Uuid
  readonly partition: number
  /** The offset to start from, or -1 to use `share.auto.offset.reset`. */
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
  /** A counter that increases whenever a topic is created, is deleted or gains partitions. */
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
