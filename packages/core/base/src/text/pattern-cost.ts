/** What `*`, `+` and `?` cost: more states that are followed at the same time. */
const REPETITION = 4
/** `\pL` and its like have hundreds of ranges. */
const UNICODE_CLASS = 50
/** `[:alnum:]` and its like have a few. */
const ASCII_CLASS = 3

/** One level of parentheses. */
interface Group {
  cost: number
  /** The cost of the last part, to which a repetition applies. */
  last: number
}

/**
 * About how many steps a regular expression takes for each character, and what it costs to compile it: its length, with
 * repetitions such as `{100}` written out. It is found without compiling, which takes ten seconds for some patterns of
 * 4,000 characters.
 */
export function patternCost(text: string): number {
  const groups: [Group, ...Group[]] = [{ cost: 0, last: 0 }]
  const add = (cost: number): void => {
    const group = groups.at(-1) as Group
    group.cost += cost
    group.last = cost
  }
  for (let at = 0, next = 0; at < text.length; at = next) {
    const group = groups.at(-1) as Group
    next = endOfPart(text, at)
    const [, min, comma, max] = text[at] === '{' ? (REPEATED.exec(text.slice(at, next)) ?? []) : []
    if (text[at] === '(') groups.push({ cost: 0, last: 0 })
    else if (text[at] === ')') {
      // If there is no opening parenthesis, compiling the expression reports the error.
      add(groups.length > 1 ? (groups.pop() as Group).cost + 1 : 1)
    } else if (min !== undefined) {
      const times = Math.max(Number(min), Number(max ?? 0))
      repeat(group, group.last * times + (comma === undefined ? 0 : REPETITION * times))
    } else if ('*+?'.includes(text[at] as string)) repeat(group, group.last + REPETITION)
    else add(costOfPart(text.slice(at, next)))
  }
  return groups.reduce((sum, { cost }) => sum + cost, 0)
}

const REPEATED = /^\{(\d{1,9})(?:(,)(\d{0,9}))?\}/

function repeat(group: Group, cost: number): void {
  group.cost += cost - group.last
  group.last = cost
}

function costOfPart(part: string): number {
  if (part.startsWith('\\Q')) return part.length
  const count = (classes: RegExp): number => part.match(classes)?.length ?? 0
  return 1 + UNICODE_CLASS * count(/\\p/gi) + ASCII_CLASS * count(/\[:/g)
}

/** The end of quoted text, of an escaped character or class, of a class in brackets, of a repetition with numbers, or of any other character. */
function endOfPart(text: string, at: number): number {
  const after = (end: string): number => {
    const found = text.indexOf(end, at + 2)
    return found < 0 ? text.length : found + end.length
  }
  if (text[at] === '[') return endOfClass(text, at)
  if (text[at] === '{') return at + (REPEATED.exec(text.slice(at, at + 22))?.[0].length ?? 1)
  if (text[at] !== '\\') return at + 1
  if (text[at + 1] === 'Q') return after('\\E')
  if (/^\\[px]\{/i.test(text.slice(at, at + 3))) return after('}')
  return /^\\p/i.test(text.slice(at, at + 2)) ? at + 3 : at + 2
}

/** A bracket that comes first in a class belongs to it. */
function endOfClass(text: string, start: number): number {
  let at = start + 1
  if (text[at] === '^') at++
  if (text[at] === ']') at++
  while (at < text.length && text[at] !== ']') {
    const named = text.startsWith('[:', at) ? text.indexOf(':]', at) : -1
    if (named >= 0) at = named + 2
    else at += text[at] === '\\' ? 2 : 1
  }
  return at + 1
}
