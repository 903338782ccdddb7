import type { ScenarioName } from '../run/scenarios/scenarios.ts'

/** A replacement in a source file. `matching.ts` has the rules for `find`. */
export interface Patch {
  /** The path below `packages/`. */
  readonly file: string
  readonly find: string
  readonly replace: string
}

/** A planted bug: the simulator must find it. */
export interface PlantedBug {
  readonly name: string
  readonly patches: readonly Patch[]
  /** The scenario that exposes the bug. Random faults would need hundreds of seeds. */
  readonly scenario?: ScenarioName
  /** Runs only the seeds whose plan description contains this text. */
  readonly with?: string
}

/**
 * Marks a bug as hard to trigger, so that the search for it uses only the given scenario. With `text`, the search uses
 * only the plans whose description contains that text.
 */
export function rare(where: ScenarioName | readonly [ScenarioName, text: string], bug: PlantedBug): PlantedBug {
  return typeof where === 'string' ? { ...bug, scenario: where } : { ...bug, scenario: where[0], with: where[1] }
}

/** Creates a bug from patches. Each has the file below `packages/`, the current text and the new text. */
export function bug(
  name: string,
  ...patches: readonly (readonly [file: string, find: string, replace: string])[]
): PlantedBug {
  return { name, patches: patches.map(([file, find, replace]) => ({ file, find, replace })) }
}
