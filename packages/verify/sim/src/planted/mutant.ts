import { existsSync, globSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { PlantedBug } from './bug.ts'
import { applyEdits, type Edit, PACKAGES } from './edits.ts'
import { difference, externalNames } from './external-names.ts'
import { locate, type Sources } from './matching.ts'

/** A planted bug, applied to the current source. */
export interface Mutant extends PlantedBug {
  readonly edits: readonly Edit[]
  /** The patched lines in stack trace format, such as `cluster/raft/src/leader.ts:12:`. */
  readonly lines: readonly string[]
}

const CHECKOUT: Sources = {
  read: (file) => (existsSync(new URL(file, PACKAGES)) ? readFileSync(new URL(file, PACKAGES), 'utf8') : ''),
  packageFiles: (file) => globSync(file.replace(/\/src\/.*/, '/src/**/*.ts'), { cwd: fileURLToPath(PACKAGES) }),
}

const BUILTINS = [Object, Array, Map, Set, String, Number, Promise, Buffer]

/**
 * Applies the bugs to the current source. Throws one error that lists all bugs that match no code or have a stale
 * replacement.
 */
export function createMutants(bugs: readonly PlantedBug[], sources = CHECKOUT): readonly Mutant[] {
  const problems: string[] = []
  const mutants = bugs.flatMap((bug) => {
    try {
      return createMutant(bug, sources)
    } catch (error) {
      problems.push(`"${bug.name}": ${(error as Error).message}`)
      return []
    }
  })
  if (problems.length > 0) throw new Error(`Update these broken planted bugs:\n${problems.join('\n')}`)
  return mutants
}

/**
 * Searches a run's output for an error caused by a patch whose replacement code is out of date. Returns null if there
 * is none.
 */
export function staleError({ lines }: Mutant, output: string): string | null {
  for (const [, error = '', frame = ''] of output.matchAll(/((?:Reference|Type)Error: .*)(\n\s+at .*)?/g))
    if (/^Reference|is not a (function|constructor)/.test(error) || lines.some((line) => frame.includes(line)))
      return error
  return null
}

function createMutant(bug: PlantedBug, sources: Sources): Mutant {
  const edits = bug.patches.map((patch) => locate(patch, sources))
  const lines = [...Map.groupBy(edits, (edit) => edit.file)].flatMap(([file, own]) => {
    const source = sources.read(file)
    const stale = staleNames(file, applyEdits(source, own), sources).filter((name) => !isOwnState(name, edits))
    if (stale.length > 0) throw new Error(`the replacement in ${file} uses unknown names: ${stale.join(', ')}`)
    return own.flatMap(({ start, after }) => {
      const earlier = own.filter((edit) => edit.start < start)
      const first = applyEdits(source.slice(0, start), earlier).split('\n').length
      return after.split('\n').map((_, at) => `${file}:${first + at}:`)
    })
  })
  return { ...bug, edits, lines }
}

/**
 * Finds variables and members that a patch's replacement code uses but that no longer exist in the source. Such a name
 * would crash the run, and the crash must not be mistaken for finding the planted bug.
 */
function staleNames(file: string, mutated: string, sources: Sources): string[] {
  const before = externalNames(file, sources.read(file))
  const after = externalNames(file, mutated)
  const isMember = (name: string): boolean =>
    name in Math ||
    BUILTINS.some((type) => name in type || name in type.prototype) ||
    sources.packageFiles(file).some((path) => new RegExp(`\\.${name}\\b|\\b${name}[:(]`).test(sources.read(path)))
  return [
    ...difference(after.variables, before.variables).filter((name) => !(name in globalThis)),
    ...difference(after.fields, before.fields),
    ...difference(after.members, before.members).filter((name) => !isMember(name)),
  ]
}

/** Whether a member is state that the bug itself adds, which one patch assigns and another reads. */
function isOwnState(name: string, edits: readonly Edit[]): boolean {
  const users = edits.filter(({ after }) => after.includes(`.${name}`))
  return users.length > 1 && users.some(({ after }) => new RegExp(`\\.${name} (\\?\\?)?= `).test(after))
}
