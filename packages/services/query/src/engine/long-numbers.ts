import { heldNumber } from '../comparing/numbers.ts'

const MAY_BE_LONG = /[\d.]{16}|\d[eE][+-]?\d{3}/
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]|-?\d[\d.]*(?:[eE][+-]?\d+)?/g

/**
 * Turns the numbers that SQLite would round into strings, for `json_each` and `json_tree`, which return the elements of
 * JSON only as SQL values. `depth` is the number of lists and objects around the elements, or null if it is unknown.
 */
export function quoteLongNumbers(json: string, depth: number | null): string {
  if (!MAY_BE_LONG.test(json)) return json
  let open = 0
  return json.replaceAll(TOKEN, (token) => {
    if (token === '[' || token === '{') open++
    if (token === ']' || token === '}') open--
    const isElement = /^[-\d]/.test(token) && open <= (depth ?? open)
    const held = isElement ? heldNumber(token) : null
    return typeof held === 'string' ? `"${held}"` : token
  })
}
