import type { Description, NodeDescription } from './describe.ts'
import { Lineage } from './lineage.ts'

/** What a new version of an application changes. */
export interface TopologyDifference {
  /** The names of new stateful steps. */
  readonly added: readonly string[]
  /** The steps whose existing state would be lost, because the new version does not or cannot use it. */
  readonly losesState: readonly LostState[]
  /** Steps that keep their state, but have different settings or inputs. */
  readonly changed: readonly string[]
}

export interface LostState {
  readonly step: string
  readonly why: string
}

/** The settings that go into `stateSignature`. Changing one makes a step's stored state unusable. */
const STRUCTURE = ['tumbling', 'hopping', 'every', 'align', 'sliding', 'session', 'before', 'after', 'aggregates']

/** The only settings that a step can change without losing its state. The random upgrade tests cover each of them. */
const CHANGEABLE = ['late', 'emit', 'keep', 'ttl']

/** A string that two steps share only if one can use the state of the other. */
export function stateSignature({
  type,
  settings,
  kinds = '',
}: Pick<NodeDescription, 'type' | 'settings' | 'kinds'>): string {
  const { zone } = settings
  // Append `zone` only if it is set. Existing applications have committed a hash of this string, so the string must
  // stay the same for steps without a zone.
  const own = [type, kinds, ...STRUCTURE.map((setting) => settings[setting] ?? null)]
  return JSON.stringify(zone === undefined ? own : [...own, zone])
}

/** Compares a topology with the one that wrote the current state. Stateless steps can be added and removed freely. */
export function compareTopologies(before: Description, after: Description): TopologyDifference {
  const [old, next] = [new Lineage(before), new Lineage(after)]
  const losesState: LostState[] = []
  const changed: string[] = []
  for (const [name, step] of old.steps) {
    const kept = next.steps.get(name)
    if (before.application !== after.application)
      losesState.push({ step: name, why: `the application was named ${before.application}` })
    else if (kept === undefined) losesState.push({ step: name, why: 'the step no longer exists' })
    else {
      const why =
        otherStructure(step, kept) ??
        otherInput([old, step], [next, kept]) ??
        otherKeys(before, after, next.sourceTopics(kept).flat())
      if (why !== null) losesState.push({ step: name, why })
      else if (stepSignature(old, step) !== stepSignature(next, kept)) changed.push(name)
    }
  }
  return { added: [...next.steps.keys()].filter((name) => !old.steps.has(name)), losesState, changed }
}

function stepSignature(lineage: Lineage, step: NodeDescription): string {
  return JSON.stringify([step.settings, lineage.originTopics(step).map((topics) => topics.toSorted())])
}

/** A string that identifies a topology, whichever version of this library wrote its description. */
export function topologyFingerprint({ parts }: Description): string {
  const steps = parts.map(({ nodes }) =>
    nodes.map(({ name, type, topic = '', inputs, settings, stores }) => [name, type, topic, inputs, settings, stores]),
  )
  return JSON.stringify(steps)
}

function otherStructure(before: NodeDescription, after: NodeDescription): string | null {
  if (before.type !== after.type) return `it was ${before.type} and is ${after.type} now`
  for (const setting of new Set([...STRUCTURE, ...Object.keys({ ...before.settings, ...after.settings })])) {
    // A join's `kind` (inner, left or outer) may change, except in a stream-stream join. There, only some kinds mark
    // matched records in the state, so the old state would not fit.
    if (CHANGEABLE.includes(setting) || (setting === 'kind' && !('before' in before.settings))) continue
    const [old, next] = [before.settings[setting], after.settings[setting]]
    if (old !== next) return `${setting} was ${old ?? 'not set'} and is ${next ?? 'not set'} now`
  }
  if (before.kinds !== undefined && after.kinds !== undefined && before.kinds !== after.kinds)
    return `it had the aggregates ${before.kinds} and has ${after.kinds} now`
  const lost = before.stores.filter((store) => !after.stores.includes(store))
  return lost.length === 0 ? null : `it no longer has ${lost.join(', ')}`
}

/**
 * Returns a message if the key format of any of these topics has changed, and null otherwise. A new format encodes a
 * key differently, so the key would no longer map to its partition and its state entry. Custom formats cannot be
 * compared, and are assumed to be unchanged.
 */
function otherKeys(before: Description, after: Description, topics: readonly string[]): string | null {
  for (const topic of topics) {
    const [old = 'custom', next = 'custom'] = [before.keyFormats?.[topic], after.keyFormats?.[topic]]
    if (old !== next && old !== 'custom' && next !== 'custom')
      return `its keys had the format ${old} and have ${next} now`
  }
  return null
}

type StepIn = readonly [Lineage, NodeDescription]

/**
 * Returns a message if a step's inputs have changed incompatibly, and null otherwise. A step's state is tied to the
 * partitions that its task reads, so each input must still read at least one of its previous topics.
 */
function otherInput([old, before]: StepIn, [next, after]: StepIn): string | null {
  const shares = (a: readonly string[] = [], b: readonly string[] = []): boolean => a.some((topic) => b.includes(topic))
  const sides = next.sourceTopics(after)
  for (const [at, topics] of old.sourceTopics(before).entries())
    if (!shares(topics, sides[at])) return `it read ${formatList(topics)} and reads ${formatList(sides[at] ?? [])} now`
  // Detect a join whose left and right sides were swapped. The join's internal topics keep their names in that case, so
  // compare the application's input topics instead.
  const [[left, right], [nextLeft, nextRight]] = [old.originTopics(before), next.originTopics(after)]
  if (!shares(left, nextLeft) && shares(left, nextRight) && shares(right, nextLeft)) return 'its sides were swapped'
  const [tables, nextTables] = [old.groupedTables(before), next.groupedTables(after)].map((all) =>
    all.length === 0 ? 'a stream' : `the table ${formatList(all.map(({ name }) => name))}`,
  )
  return tables === nextTables ? null : `it aggregated ${tables} and aggregates ${nextTables} now`
}

export function formatList(names: readonly string[]): string {
  return names.toSorted().join(' and ')
}

/** Formats a result of `compareTopologies` for logs and errors, with a line for each step. */
export function differenceAsText({ added, losesState, changed }: TopologyDifference): string {
  return [
    ...losesState.map(({ step, why }) => `${step} loses its state: ${why}`),
    ...changed.map((step) => `${step} keeps its state and has different settings`),
    ...added.map((step) => `${step} is new and starts without state`),
  ].join('\n')
}
