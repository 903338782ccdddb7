import type { FieldPath } from '../../record-view.ts'
import { parsePath } from '../../search/field-path.ts'
import type { ShownNames } from '../messages.ts'
import { onlyJson, type Term } from './terms.ts'

/**
 * Matches a JSON path that is written as a string literal. A `collate` clause may follow, because SQLite attaches that
 * clause to the path operand.
 */
const WRITTEN = /^'((?:[^']|'')*)'( collate \S+)?$/
const MAX_SPELLINGS = 64

/** Returns the steps of a path, or null if it is computed or invalid. */
function stepsOf({ sql }: Term): FieldPath | null {
  const text = WRITTEN.exec(sql)?.[1]
  return text === undefined ? null : parsePath(text.replaceAll("''", "'"))
}

/** Returns how deep the elements that a table function returns are nested in its JSON, or null if that varies. */
export function elementDepth(name: string, path: Term | undefined): number | null {
  if (name.endsWith('tree')) return null
  const steps = path === undefined ? [] : stepsOf(path)
  return steps === null ? null : steps.length + 1
}

// Decoded Protobuf messages use the JSON names of their fields, but a path may use the names declared in the .proto
// file.

/**
 * Returns SQL that chooses a path's spelling for each record. The path is used as written if the record has that field.
 * Otherwise the first matching spelling from `pathVariants` is used.
 */
export function pathInto(json: Term, path: Term, names: ShownNames): Term {
  const [steps, collation = ''] = [stepsOf(path), WRITTEN.exec(path.sql)?.[2]]
  if (steps?.some((step) => typeof step === 'string' && names.has(step)) !== true) return path
  const written = toLiteral(steps)
  const choices = [...new Set([written, ...pathVariants(steps, names).map(toLiteral)])].map(
    (variant) => `when json_type(${onlyJson(json)}, ${variant}) notnull then ${variant}`,
  )
  return { sql: `(case ${choices.join(' ')} else ${written} end)${collation}` }
}

/**
 * Returns the spellings of a path that combine declared Protobuf field names and their JSON names. The spelling that
 * uses only JSON names comes first.
 */
function pathVariants(steps: FieldPath, names: ShownNames): readonly FieldPath[] {
  let paths: readonly FieldPath[] = [[]]
  for (const step of steps) {
    const spellings = [...((typeof step === 'string' ? names.get(step) : undefined) ?? []), step]
    paths = paths.flatMap((path) => spellings.map((spelling) => [...path, spelling])).slice(0, MAX_SPELLINGS)
  }
  return paths
}

function toLiteral(path: FieldPath): string {
  return `'$${path.map(stepText).join('').replaceAll("'", "''")}'`
}

function stepText(step: string | number): string {
  if (typeof step === 'string') return `.${JSON.stringify(step)}`
  return Number.isFinite(step) ? `[${step < 0 ? '#' : ''}${step}]` : '[#]'
}
