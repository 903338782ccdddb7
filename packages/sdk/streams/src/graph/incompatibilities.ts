import { MillraceError } from '@millrace/base'
import type { Description } from './describe.ts'
import { compareTopologies, formatList } from './difference.ts'
import { Lineage } from './lineage.ts'

/** Why a version of an application is incompatible with the state that another version has stored. */
export interface Incompatibility {
  /** Null if it concerns the whole application. */
  readonly step: string | null
  readonly why: string
  /** What to do. */
  readonly fix: string
}

/** @deprecated Use `Incompatibility`. */
export type Refusal = Incompatibility

/** The steps whose results would be wrong if `after` resumed with the state of `before`. The state of those in `dropState` may be dropped. */
export function findIncompatibilities(
  before: Description,
  after: Description,
  dropState: readonly string[],
  /** Whether a step would miss the first records of a topic, because a version before `before` has read them. */
  misses: (step: string, topic: string) => boolean = () => false,
): Incompatibility[] {
  const [old, next] = [new Lineage(before), new Lineage(after)]
  const { losesState, added } = compareTopologies(before, after)
  const gone = losesState.map(({ step }) => step).filter((step) => !next.steps.has(step))
  const lost = losesState.flatMap(({ step, why }): Incompatibility[] => {
    // A step of the same name would read the old state as its own.
    const isKept = next.steps.has(step)
    if (!isKept && dropState.includes(step)) return []
    const fix = isKept
      ? `Undo that change, or rename ${step} and add ${step} to dropState: it then starts without state.`
      : `If the state is no longer needed, set dropState to ${JSON.stringify(gone)}.`
    return [{ step, why: `${step} loses its state: ${why}`, fix }]
  })
  const incomplete = [...next.steps.values()].flatMap((step): Incompatibility[] => {
    // A table is named after its source topic.
    const tables = next
      .groupedTables(step)
      .map(({ name }) => name)
      .filter((name) => old.steps.has(name) || old.topics.includes(name) || misses(step.name, name))
    if (!added.includes(step.name) || tables.length === 0) return []
    const why = `${step.name} is new, and would lack the values that the table ${formatList(tables)} has had so far`
    return [
      {
        step: step.name,
        why,
        fix: `Compute ${step.name} in a separate application, which reads the table from the beginning.`,
      },
    ]
  })
  return [...lost, ...incomplete]
}

/** The internal topics that `after` no longer reads, although it still has a step or output that their records are destined for. */
export function abandonedTopics(before: Description, after: Description): string[] {
  const [old, next] = [new Lineage(before), new Lineage(after)]
  const written = new Set(
    after.parts.flatMap(({ nodes }) => nodes.filter(({ type }) => type === 'write').map(({ topic }) => topic)),
  )
  return [...old.repartitions].filter((topic) => {
    const reached = old.downstream([topic], ({ stores }) => stores.length === 0)
    const isNeeded = reached.some(
      (node) => next.steps.has(node.name) || (node.type === 'write' && written.has(node.topic)),
    )
    return isNeeded && !next.repartitions.has(topic)
  })
}

/** `what` is the first line of the message, and `fix` comes before those of the steps. */
export function incompatibleError(what: string, refusals: readonly Incompatibility[], fix = ''): MillraceError {
  return new MillraceError('CONFIG_INVALID', [`${what}:`, ...refusals.map(({ why }) => why)].join('\n'), {
    fix: [...new Set([fix, ...refusals.map((one) => one.fix)])].join(' ').trim(),
  })
}
