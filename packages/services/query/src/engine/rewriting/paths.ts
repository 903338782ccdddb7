// The JSON of a Protobuf message has each field once, under its name in JSON. A path may have the declared names instead.
import type { FieldPath } from '../../record-view.ts'
import { pathIn } from '../../search/field-path.ts'
import type { ShownNames } from '../messages.ts'
import { onlyJson, type Term } from './terms.ts'

/** Text, and maybe a collation, which SQLite treats as part of the path. */
const WRITTEN = /^'((?:[^']|'')*)'( collate \S+)?$/
const MAX_SPELLINGS = 64

/** The path as it is written if the JSON has something there, else its first spelling that finds something. */
export function pathInto(json: Term, path: Term, names: ShownNames): Term {
  const [, text, collation = ''] = WRITTEN.exec(path.sql) ?? []
  const steps = text === undefined ? null : pathIn(text.replaceAll("''", "'"))
  if (steps?.some((step) => typeof step === 'string' && names.has(step)) !== true) return path
  const written = literalOf(steps)
  const choices = [...new Set([written, ...spellingsOf(steps, names).map(literalOf)])].map(
    (one) => `when json_type(${onlyJson(json)}, ${one}) notnull then ${one}`,
  )
  return { sql: `(case ${choices.join(' ')} else ${written} end)${collation}` }
}

/** Begins with the path in which each declared name is replaced. */
function spellingsOf(steps: FieldPath, names: ShownNames): readonly FieldPath[] {
  let paths: readonly FieldPath[] = [[]]
  for (const step of steps) {
    const spellings = [...((typeof step === 'string' ? names.get(step) : undefined) ?? []), step]
    paths = paths.flatMap((path) => spellings.map((one) => [...path, one])).slice(0, MAX_SPELLINGS)
  }
  return paths
}

function literalOf(path: FieldPath): string {
  return `'$${path.map(stepText).join('').replaceAll("'", "''")}'`
}

function stepText(step: string | number): string {
  if (typeof step === 'string') return `.${JSON.stringify(step)}`
  return Number.isFinite(step) ? `[${step < 0 ? '#' : ''}${step}]` : '[#]'
}
