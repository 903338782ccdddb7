import { MillraceError } from '@millrace/base'
import type { Description, NodeDescription } from './describe.ts'
import { compareTopologies } from './difference.ts'
import { Lineage } from './lineage.ts'

/** Why a version of an application is incompatible with the state that another version has stored. */
export interface Incompatibility {
  /** The affected step, or null if the problem concerns the whole application. */
  readonly step: string | null
  readonly why: string
  /** How the user can resolve the problem. */
  readonly fix: string
}

/** What a cluster knows about the versions that have run. */
export interface Past {
  /**
   * Returns whether a new step reuses the name of a dropped step. The dropped step's internal topics may still contain
   * records.
   */
  readonly isReused?: (step: string) => boolean
  /**
   * Returns whether the tasks that read these topics are still backfilling their `EmittedRows` stores. That happens
   * after an upgrade from a library release that did not track which rows a step had emitted.
   */
  readonly isAdopting?: (topics: readonly string[]) => boolean
}

/**
 * Returns the steps whose results would be wrong if version `after` resumed with the state of version `before`. Removed
 * steps that are listed in `dropState` are not reported.
 */
export function findIncompatibilities(
  before: Description,
  after: Description,
  dropState: readonly string[],
  { isReused = () => false, isAdopting = () => false }: Past = {},
): Incompatibility[] {
  const [old, next] = [new Lineage(before), new Lineage(after)]
  const { losesState, added } = compareTopologies(before, after)
  const gone = losesState.map(({ step }) => step).filter((step) => !next.steps.has(step))
  const lost = losesState.flatMap(({ step, why }): Incompatibility[] => {
    // `dropState` applies only to removed steps, because a step that keeps its name would still read the old state.
    const isKept = next.steps.has(step)
    if (!isKept && dropState.includes(step)) return []
    const fix = isKept
      ? `Undo that change, or ${renaming(next, step)}`
      : `If the state is no longer needed, set dropState to ${JSON.stringify(gone)}.`
    return [{ step, why: `${step} loses its state: ${why}`, fix }]
  })
  const inexact = [...next.steps.values()].flatMap((step): Incompatibility[] => {
    const { name } = step
    if (added.includes(name) && next.groupedTables(step).length > 0 && isReused(name)) {
      const why = `${name} has the name of a dropped step, and would also count the records that were left for that one`
      return [{ step: name, why, fix: `Give ${name} a name that the application has never used.` }]
    }
    const earlier = old.steps.get(name)
    if (earlier === undefined || lost.some((loss) => loss.step === name)) return []
    const way = old.derivation(earlier)
    const topics = way.filter(({ stores }) => stores.length > 0).flatMap((table) => old.sourceTopics(table).flat())
    if (shapeOf(way) === shapeOf(next.derivation(step)) || !isAdopting(topics)) return []
    const why = `the steps between ${name} and its tables have changed, but an earlier release of the library has not recorded what they emitted`
    const fix = `First run the unchanged application with this release, until this check passes. Or ${renaming(next, name)}`
    return [{ step: name, why, fix }]
  })
  return [...lost, ...inexact]
}

function shapeOf(nodes: readonly NodeDescription[]): string {
  return JSON.stringify(nodes.map(({ type, settings }) => [type, settings['kind']]))
}

/**
 * Returns the part of an error message that advises the user to rename a step and drop its old state. The text is the
 * end of a sentence that the caller begins.
 */
export function renaming(lineage: Lineage, name: string): string {
  const step = lineage.steps.get(name) as NodeDescription
  if (step.type === 'answer' || 'by' in step.settings) {
    const join = step.type === 'answer' ? name.slice(0, -'-answer'.length) : name
    return `rename ${join} and add ${join} and ${join}-answer to dropState: it is then computed from its tables.`
  }
  if (step.type === 'table' && lineage.topics.includes(name))
    return `give the table ${name} the option \`name\` and add ${name} to dropState: it is then loaded from its topic.`
  const effect =
    lineage.groupedTables(step).length > 0 ? 'is then computed from its table' : 'then starts without state'
  return `rename ${name} and add ${name} to dropState: it ${effect}.`
}

/**
 * Returns the repartition topics that version `after` no longer reads, but whose records were meant for a step or
 * output topic that still exists. Any unprocessed records in these topics would be lost.
 */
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

/**
 * Builds the error for an incompatible version. `what` is the first line of the message, and `fix` precedes the fixes
 * for the individual steps.
 */
export function incompatibleError(what: string, refusals: readonly Incompatibility[], fix = ''): MillraceError {
  return new MillraceError('CONFIG_INVALID', [`${what}:`, ...refusals.map(({ why }) => why)].join('\n'), {
    fix: [...new Set([fix, ...refusals.map((refusal) => refusal.fix)])].join(' ').trim(),
  })
}
