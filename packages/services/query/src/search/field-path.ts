import type { FieldPath } from '../record-view.ts'

const STEP = /\.(?:("(?:[^"\\]|\\.)*")|([^.["][^.[]*))|\[(#-)?(\d+)\]/y

/**
 * Parses the operand of `->>` in SQL: a name, or a path such as `$.items[0]."first-name"`. Null for an invalid path.
 */
export function parsePath(text: string): FieldPath | null {
  if (!/^(?:\$|\[.+\]$)/.test(text)) return [text]
  const path: (string | number)[] = []
  for (let at = text.startsWith('$') ? 1 : 0; at < text.length; at = STEP.lastIndex) {
    STEP.lastIndex = at
    const [step, quoted, name, fromEnd, position] = STEP.exec(text) ?? []
    if (step === undefined) return null
    if (position === undefined) path.push(name ?? unescapeJson((quoted as string).slice(1, -1)))
    else path.push(fromEnd === undefined ? Number(position) : -Number(position) || Number.POSITIVE_INFINITY)
  }
  return path
}

/** Replaces the escape sequences in JSON text with their characters. */
export function unescapeJson(json: string): string {
  return json.replaceAll(/\\(?:u[\da-fA-F]{4}|["\\/bfnrt])/g, (escape) => JSON.parse(`"${escape}"`) as string)
}
