/** A line of one or both of two texts. */
export interface Line {
  readonly text: string
  /** Which text has it. */
  readonly in: 'both' | 'old' | 'new'
}

/** Comparing takes time and memory for each pair of lines. */
const MAX_PAIRS = 4_000_000

/** The lines of two texts in one list, with as many common ones as possible. Null if they are too long to be compared. */
export function lineDifferences(old: string, current: string): readonly Line[] | null {
  const [a, b] = [old.split('\n'), current.split('\n')]
  let start = 0
  while (start < a.length && start < b.length && a[start] === b[start]) start++
  let end = 0
  while (end < a.length - start && end < b.length - start && a.at(-1 - end) === b.at(-1 - end)) end++
  const changed = changedLines(a.slice(start, a.length - end), b.slice(start, b.length - end))
  if (changed === null) return null
  const common = (lines: readonly string[]): readonly Line[] => lines.map((text) => ({ text, in: 'both' }))
  return [...common(a.slice(0, start)), ...changed, ...common(a.slice(a.length - end))]
}

function changedLines(a: readonly string[], b: readonly string[]): readonly Line[] | null {
  const width = b.length + 1
  if ((a.length + 1) * width > MAX_PAIRS) return null
  // At [i, j] the number of common lines of what follows them.
  const common = new Uint32Array((a.length + 1) * width)
  const at = (i: number, j: number): number => common[i * width + j] as number
  for (let i = a.length - 1; i >= 0; i--)
    for (let j = b.length - 1; j >= 0; j--)
      common[i * width + j] = a[i] === b[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1))
  const lines: Line[] = []
  let [i, j] = [0, 0]
  while (i < a.length || j < b.length) {
    if (i < a.length && j < b.length && a[i] === b[j]) {
      lines.push({ text: a[i++] as string, in: 'both' })
      j++
    } else if (j === b.length || (i < a.length && at(i + 1, j) >= at(i, j + 1)))
      lines.push({ text: a[i++] as string, in: 'old' })
    else lines.push({ text: b[j++] as string, in: 'new' })
  }
  return lines
}
