import { countOf } from '@millrace/base'
import { type Finding, FINDING_KINDS, type FindingKind } from '../finding.ts'
import type { ClusterSnapshot } from '../snapshot.ts'
import { someOf } from '../text.ts'

const RANKS: ReadonlyMap<FindingKind, number> = new Map(FINDING_KINDS.map((kind, at) => [kind, at]))

/** The worst first: by kind, then what is so now, then what comes first. */
export function ranked(findings: readonly Finding[]): readonly Finding[] {
  const rank = ({ kind }: Finding): number => RANKS.get(kind) ?? FINDING_KINDS.length
  return findings.toSorted((a, b) => rank(a) - rank(b) || (a.dueMs ?? 0) - (b.dueMs ?? 0))
}

/** More of one kind are told in one sentence, because a list of a thousand is not read. */
const MAX_OF_A_KIND = 3

/** The end of `12 topics …`, for many findings of the same kind. */
const TOGETHER: Readonly<Partial<Record<FindingKind, readonly [what: string, message: string]>>> = {
  'no-leader': ['topic', 'have partitions without a leader, which cannot be written or read'],
  'writes-refused': ['topic', 'refuse writes with acks=all, because too few replicas are in sync'],
  'replicas-behind': ['topic', 'have replicas that are not in sync'],
  'one-replica': ['topic', 'have only one replica: with its disk the records are lost'],
  'no-spare-replica': ['topic', 'refuse writes with acks=all as soon as one of their brokers is down'],
  'group-stands-still': ['group', 'stand still at a record'],
  'group-behind': ['group', 'are behind'],
  'members-time-out': ['group', 'have members that time out'],
}

/** What is wrong with these topics and groups, as a snapshot of a whole cluster says it. */
export function findingsAbout({ topics, groups }: Pick<ClusterSnapshot, 'topics' | 'groups'>): readonly Finding[] {
  const risks = [...groups.values(), ...topics.values()].flatMap(({ risk }) => risk ?? [])
  // A topic that fills a disk has the finding about the broker.
  return ranked(gathered(risks.filter(({ subject }) => subject?.type !== 'broker')))
}

/** Replaces many findings of one kind by one that names the first subjects. */
export function gathered(findings: readonly Finding[]): readonly Finding[] {
  return [...Map.groupBy(findings, ({ kind }) => kind)].flatMap(([kind, same]): readonly Finding[] => {
    const [first] = same
    const words = TOGETHER[kind]
    if (first === undefined || words === undefined || same.length <= MAX_OF_A_KIND) return same
    const names = same.map(({ subject }) => subject?.name ?? '')
    const known = same.map(({ sinceMs }) => sinceMs).filter((since) => since !== null)
    const message = `${countOf(same.length, words[0])} ${words[1]}: ${someOf(names)}.`
    const sinceMs = known.length === same.length ? Math.min(...known) : null
    return [{ ...first, message, brief: countOf(same.length, words[0]), subject: null, sinceMs }]
  })
}
