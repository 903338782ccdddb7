import type { Comparison, Problems } from '../comparison.ts'
import type { Incompatibility } from '../parsed-schema.ts'
import { type Part, dereference } from './parts.ts'

export type PartComparison = Comparison<Part>

/** Returns the reasons why values that match `writer` may not match `reader`. */
export function compare(comparison: PartComparison, reader: Part, writer: Part, path: string): Problems {
  return comparison.problems(dereference(reader), dereference(writer), path)
}

export function problem(type: string, path: string, description: string): Incompatibility {
  return { type, path: path === '#' ? '#/' : path, description }
}
