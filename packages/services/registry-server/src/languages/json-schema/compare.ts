import type { Comparison, Problems } from '../comparison.ts'
import type { Incompatibility } from '../parsed-schema.ts'
import { type Part, resolved } from './parts.ts'

export type Parts = Comparison<Part>

/** Why values that match `writer` may not match `reader`. */
export function compare(parts: Parts, reader: Part, writer: Part, path: string): Problems {
  return parts.problems(resolved(reader), resolved(writer), path)
}

export function problem(type: string, path: string, description: string): Incompatibility {
  return { type, path: path === '#' ? '#/' : path, description }
}
