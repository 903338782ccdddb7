// How far the topics are that copy those of another cluster, by what their leaders say.

/** What a node answers at `/migration`. */
export interface NodeCopies {
  readonly node: number
  readonly problem: string | null
  readonly copies: readonly LedCopy[]
}

/** A partition that the node leads and copies. */
interface LedCopy {
  readonly topic: string
  readonly partition: number
  readonly state: 'copying' | 'in step' | 'stopped'
  readonly endOffset: number
  readonly sourceEnd: number | null
  readonly behindMs: number
  readonly problem: string | null
  readonly warning: string | null
}

/** What the leaders of a topic's partitions say together. */
export interface LeadersView {
  /** `unknown`: a leader does not tell. */
  readonly state: LedCopy['state'] | 'unknown'
  /** As the source said when it last answered; null if a leader does not tell, or has never heard of the source. */
  readonly missing: number | null
  /** How long ago the copy had all that the source had; null as above. */
  readonly behindMs: number | null
  /** Those of stopped partitions come first. */
  readonly problems: readonly string[]
  /** What the source removed before it was copied. The copy goes on. */
  readonly warnings: readonly string[]
}

/** Whether an answer at `/migration` tells anything. That of a node that is starting is `{}`. */
export function tellsCopies(answer: Partial<NodeCopies> | null): answer is NodeCopies {
  return answer?.copies !== undefined
}

export function leadersViews(nodes: readonly NodeCopies[]): (name: string, partitions: number) => LeadersView {
  const byTopic = Map.groupBy(
    nodes.flatMap(({ copies }) => copies),
    ({ topic }) => topic,
  )
  return (name, partitions) => {
    // For a moment the former leader of a partition reports it, too. It has less.
    const reported = (byTopic.get(name) ?? []).toSorted((one, other) => one.endOffset - other.endOffset)
    const copies = [...new Map(reported.map((one) => [one.partition, one])).values()].toSorted(stoppedFirst)
    const isWhole = copies.length >= partitions
    const isKnown = isWhole && copies.every(({ sourceEnd }) => sourceEnd !== null)
    const missing = copies.reduce((sum, one) => sum + Math.max(0, (one.sourceEnd ?? 0) - one.endOffset), 0)
    const texts = (kind: 'problem' | 'warning'): readonly string[] =>
      copies.flatMap((one) => (one[kind] === null ? [] : `${name}-${one.partition}: ${one[kind]}`))
    return {
      state: stateOf(copies, isWhole),
      missing: isKnown ? missing : null,
      behindMs: isKnown ? copies.reduce((most, one) => Math.max(most, one.behindMs), 0) : null,
      problems: texts('problem'),
      warnings: texts('warning'),
    }
  }
}

/** What keeps whole nodes from copying. */
export function nodeProblems(nodes: readonly NodeCopies[]): readonly string[] {
  return nodes.flatMap(({ node, problem }) => (problem === null ? [] : `Node ${node}: ${problem}`))
}

function stoppedFirst(one: LedCopy, other: LedCopy): number {
  return Number(other.state === 'stopped') - Number(one.state === 'stopped') || one.partition - other.partition
}

function stateOf(copies: readonly LedCopy[], isWhole: boolean): LeadersView['state'] {
  if (copies.some(({ state }) => state === 'stopped')) return 'stopped'
  if (!isWhole) return 'unknown'
  return copies.every(({ state }) => state === 'in step') ? 'in step' : 'copying'
}
