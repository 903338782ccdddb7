/** The kinds of findings, the most harmful first. Any problem ranks above any warning. */
export const FINDING_KINDS = [
  'no-controller',
  'no-leader',
  'writes-refused',
  'disk-failed',
  'segment-damaged',
  'topic-missing',
  'topic-closed',
  'coordinator-unloaded',
  'broker-down',
  'voter-down',
  'disk-fills',
  'group-failed',
  'group-stands-still',
  'task-failed',
  'worker-lost',
  'node-unreachable',
  'connections-fail',
  'validation-unavailable',
  'budget-fills',
  'invalid-records',
  'writes-rejected',
  'retries-waiting',
  'overloaded',
  'slow-broker',
  'broker-demoted',
  'slow-disk',
  'event-loop-busy',
  'slow-follower',
  'members-time-out',
  'group-behind',
  'topic-unread',
  'acl-missing',
  'expires',
  'disk-low',
  'segment-repaired',
  'scrub-overdue',
  'replicas-behind',
  'uploads-behind',
  'backup-old',
  'backup-incomplete',
  'client-throttled',
  'one-replica',
  'shared-rack',
  'no-spare-replica',
  'upgrade-unfinished',
] as const

/** The kind of a current or predicted problem. */
export type FindingKind = (typeof FINDING_KINDS)[number]

/** What a finding is about, so that a page can link to it. */
export interface Subject {
  readonly type: 'topic' | 'group' | 'broker' | 'connector' | 'user'
  /** The resource name. For a broker, it is the ID as a string. */
  readonly name: string
  /** The topic of the affected partition, if `type` is not `topic`. */
  readonly topic?: string
  readonly partition?: number
  /** The offset of the affected record, or of the first one that may be affected. */
  readonly offset?: number
  /** Whether the record at `offset` is known to be the one at which a group fails. */
  readonly isCause?: boolean
}

/** A cluster condition that needs an operator's attention, with its fix. */
export interface Finding {
  readonly kind: FindingKind
  /** `problem` means that something is failing now. `warning` means that something still works but needs attention. */
  readonly severity: 'warning' | 'problem'
  /** The description, in one or more full sentences. */
  readonly message: string
  /** A short form for table rows that already name the subject, such as `one replica: lost with broker 2`. */
  readonly brief: string
  /** The suggested fix, or null if the operator can only wait. */
  readonly fix: string | null
  /** The affected resource, or null if the finding concerns several resources or the whole cluster. */
  readonly subject: Subject | null
  /** When the condition began, in epoch milliseconds, or null if unknown. */
  readonly sinceMs: number | null
  /** The time at which the problem is predicted to occur, in epoch milliseconds, or null if it has already occurred. */
  readonly dueMs: number | null
}

/** A warning about the current state of a broker. */
export function brokerWarning(
  kind: FindingKind,
  broker: number,
  texts: Pick<Finding, 'message' | 'brief' | 'fix'>,
): Finding {
  const subject = { type: 'broker', name: String(broker) } as const
  return { kind, severity: 'warning', ...texts, subject, sinceMs: null, dueMs: null }
}
