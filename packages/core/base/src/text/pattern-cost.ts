/** The cost of `*`, `+` and `?`, which make the matcher track more states at once. */
const REPETITION = 4
/** The cost of a Unicode class such as `\pL`, which has hundreds of ranges. */
const UNICODE_CLASS = 50
/** The cost of an ASCII class such as `[:alnum:]`, which has a few ranges. */
const ASCII_CLASS = 3

/** One level of parentheses. */
interface Group {
  cost: number
  /** The cost of the most recent token or nested group. A repetition such as `{100}` would apply to that element. */
  last: number
}

/**
 * Estimates the cost of compiling a regular expression, and of matching it against one input character. The estimate is
 * the pattern's length with repetitions such as `{100}` expanded. This function does not compile the pattern, because
 * compiling 4,000 characters can take ten seconds.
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
      // Tolerate an unmatched closing parenthesis. Compiling the expression reports it later.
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

/**
 * Returns the end of the token at `at`: quoted text, an escape, a bracketed class, a counted repetition or a single
 * character.
 */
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

/** Returns the end of a character class. A `]` at the start of the class is a literal. */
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
