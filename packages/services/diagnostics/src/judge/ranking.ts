import { pluralize } from '@millrace/base'
import { type Finding, FINDING_KINDS, type FindingKind } from '../finding.ts'
import type { ClusterSnapshot } from '../snapshot.ts'
import { formatNames } from '../text.ts'

const RANKS: ReadonlyMap<FindingKind, number> = new Map(FINDING_KINDS.map((kind, at) => [kind, at]))

/** Sorts findings worst first: what fails now before what needs attention, then by kind, then by due time. */
export function rankFindings(findings: readonly Finding[]): readonly Finding[] {
  const rank = ({ kind }: Finding): number => RANKS.get(kind) ?? FINDING_KINDS.length
  const isWarning = ({ severity }: Finding): number => Number(severity === 'warning')
  return findings.toSorted(
    (a, b) => isWarning(a) - isWarning(b) || rank(a) - rank(b) || (a.dueMs ?? 0) - (b.dueMs ?? 0),
  )
}

/**
 * The maximum number of findings of one kind that are listed individually. Above this number, they are merged into a
 * summary.
 */
const MAX_OF_A_KIND = 3

/** The noun and the rest of the sentence for each kind's summary, as in `12 groups are behind`. */
const TOGETHER: Readonly<Partial<Record<FindingKind, readonly [what: string, message: string]>>> = {
  'no-leader': ['topic', 'have partitions without a working leader, which cannot be written or read'],
  'writes-refused': ['topic', 'take no writes with acks=all, because too few replicas are working'],
  'topic-missing': ['topic', 'do not exist, although clients use them'],
  'replicas-behind': ['topic', 'have replicas that are not in sync'],
  'uploads-behind': ['topic', 'are behind with their uploads to tiered storage'],
  'one-replica': ['topic', 'have only one replica: a disk failure loses their records'],
  'shared-rack': ['topic', 'have partitions whose replicas share a rack'],
  'no-spare-replica': ['topic', 'reject writes with acks=all as soon as one of their brokers is down'],
  'group-failed': ['group', 'have stopped after an error'],
  'group-stands-still': ['group', 'are stuck'],
  'retries-waiting': ['group', 'have records waiting for a retry, because consecutive records have failed'],
  'group-behind': ['group', 'are behind'],
  'topic-unread': ['group', 'have unread records in topics to which none of their members subscribes'],
  'members-time-out': ['group', 'have members that time out'],
}

/** Returns the findings about these topics and groups, merged as in a cluster snapshot. */
export function findingsAbout({ topics, groups }: Pick<ClusterSnapshot, 'topics' | 'groups'>): readonly Finding[] {
  const risks = [...groups.values(), ...topics.values()].flatMap(({ risk }) => risk ?? [])
  // Filter out findings about brokers. They can appear here because a topic that is filling a broker's disk has the
  // broker's finding as its `risk`.
  const own = risks.filter(({ subject }) => subject?.type !== 'broker')
  // Do not merge missing-topic findings. Their subjects are groups, so the summary would list group names instead of
  // the missing topics.
  const { single = [], merged = [] } = Object.groupBy(own, ({ kind }) =>
    kind === 'topic-missing' ? 'single' : 'merged',
  )
  return rankFindings([...single, ...mergeFindings(merged)])
}

/** Merges numerous findings of the same kind into a summary, which has the severity and the fix of the worst. */
export function mergeFindings(findings: readonly Finding[]): readonly Finding[] {
  return [...Map.groupBy(rankFindings(findings), ({ kind }) => kind)].flatMap(([kind, same]): readonly Finding[] => {
    const [first] = same
    const words = TOGETHER[kind]
    if (first === undefined || words === undefined || same.length <= MAX_OF_A_KIND) return same
    const names = same.map(({ subject }) => subject?.name ?? '')
    const known = same.map(({ sinceMs }) => sinceMs).filter((since) => since !== null)
    const message = `${pluralize(same.length, words[0])} ${words[1]}: ${formatNames(names)}.`
    const sinceMs = known.length === same.length ? Math.min(...known) : null
    return [{ ...first, message, brief: pluralize(same.length, words[0]), subject: null, sinceMs }]
  })
}
