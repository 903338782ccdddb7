import { unreachable } from '@millrace/base'
import type { Assignment } from '../assignors/assignment.ts'
import type { GroupRecord, RecordNamed, ValueOf } from '../records/kinds.ts'
import type { TopicPartitions } from '../requests.ts'
import { NO_STATES, fromRecordValue, type TopicStates } from './topic-states.ts'

const NAMES = [
  'shareMember',
  'shareGroup',
  'shareTargetMetadata',
  'shareTargetMember',
  'shareAssignment',
  'shareTopics',
] as const

/** The record types of a share group. */
export type ShareRecord = RecordNamed<(typeof NAMES)[number]>

export function isShareRecord(record: GroupRecord): record is ShareRecord {
  return (NAMES as readonly string[]).includes(record.name)
}

/** The assignment that a member was sent last. */
export interface CurrentShareAssignment {
  readonly memberEpoch: number
  readonly previousEpoch: number
  readonly assigned: Assignment
}

const NO_SHARE: CurrentShareAssignment = { memberEpoch: 0, previousEpoch: 0, assigned: new Map() }

/** The replayed state of a share group. It changes only through records, which compaction may leave in any order. */
export class ShareGroupState {
  /**
   * The group epoch, which increases whenever the assignment may have to change. It is 0 if the group does not exist.
   */
  epoch = 0
  /** A hash of the assignable partitions at this epoch. */
  metadataHash = 0
  /** The epoch of the target assignment. */
  targetEpoch = 0
  /** When the target assignment was computed, or 0 if that is unknown. */
  targetMs = 0
  states: TopicStates = NO_STATES
  readonly members = new Map<string, ValueOf<'shareMember'>>()
  readonly targets = new Map<string, Assignment>()
  private readonly current = new Map<string, CurrentShareAssignment>()

  /** Whether the log currently holds any records for this group. */
  get exists(): boolean {
    return this.epoch !== 0 || this.members.size > 0 || this.states !== NO_STATES
  }

  currentAssignment(memberId: string): CurrentShareAssignment {
    return this.current.get(memberId) ?? NO_SHARE
  }

  /** The names of the topics that any member subscribes to. */
  subscribedTopics(): Set<string> {
    const names = new Set<string>()
    for (const { topicNames } of this.members.values()) for (const name of topicNames) names.add(name)
    return names
  }

  replay(record: ShareRecord): void {
    switch (record.name) {
      case 'shareGroup':
        this.epoch = record.value?.epoch ?? 0
        this.metadataHash = record.value?.metadataHash ?? 0
        return
      case 'shareTargetMetadata':
        this.targetEpoch = record.value?.epoch ?? 0
        this.targetMs = record.value?.assignedMs ?? 0
        return
      case 'shareTopics':
        this.states = record.value === null ? NO_STATES : fromRecordValue(record.value)
        return
      case 'shareMember':
        return store(this.members, record.key.memberId, record.value)
      case 'shareTargetMember':
        return store(this.targets, record.key.memberId, record.value && toAssignment(record.value.topics))
      case 'shareAssignment': {
        const { key, value } = record
        return store(this.current, key.memberId, value && { ...value, assigned: toAssignment(value.assigned) })
      }
      default:
        unreachable(record, 'record of a share group')
    }
  }
}

function store<T>(map: Map<string, T>, memberId: string, value: T | null): void {
  if (value === null) map.delete(memberId)
  else map.set(memberId, value)
}

function toAssignment(topics: readonly TopicPartitions[]): Assignment {
  return new Map(topics.map(({ topicId, partitions }) => [topicId, partitions]))
}
