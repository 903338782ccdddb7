import { describe, expect, it } from 'vitest'
import { bug } from '../../src/planted/bug.ts'
import { HOST_BUGS, PLANTED_BUGS } from '../../src/planted/bugs.ts'
import { applyEdits } from '../../src/planted/edits.ts'
import { createMutants } from '../../src/planted/mutant.ts'

/** Patches `a.ts` in a package of two files, and returns the file that changed. */
function mutate(find: string, replace: string, [a, b = '']: readonly [string, string?]): string {
  const sources = { read: (file?: string) => (file === 'a.ts' ? a : b), packageFiles: () => ['a.ts', 'b.ts'] }
  const edits = createMutants([bug('a bug', ['a.ts', find, replace])], sources).flatMap((mutant) => mutant.edits)
  return applyEdits(sources.read(edits[0]?.file), edits)
}

describe('the planted bugs', () => {
  it('have different names, and none is broken', () => {
    const bugs = [...PLANTED_BUGS, ...HOST_BUGS]
    expect(bugs.length).toBeGreaterThanOrEqual(30)
    expect(new Set(createMutants(bugs).map(({ name }) => name)).size).toBe(bugs.length)
  })
})

describe('a patch', () => {
  it('ignores formatting, comments and trailing commas', () => {
    expect(mutate('f(a, b)', 'f(b, a)', ['/* f(a, b) */ f(\n  a, // first\n  b,\n)'])).toBe('/* f(a, b) */ f(b, a)')
    expect(mutate('a: 1,', '', ['f({ a: 1, b: 2 })'])).toBe('f({  b: 2 })')
    expect(mutate('a: 1,', 'a: 2,', ['f({ a: 1 })'])).toBe('f({ a: 2, })')
  })

  it('follows members that became private', () => {
    const source = 'class A { #a; #b; f(a) { this.#a = a; this.#b++ } }'
    expect(mutate('this.a = a', 'this.a = a + this.b', [source])).toContain('this.#a = a + this.#b;')
  })

  it('carries a renaming into the replacement', () => {
    expect(mutate('min(log.end, end)', 'log.end + end', ['min(log.last, end); max(log.first, end)'])).toBe(
      'log.last + end; max(log.first, end)',
    )
  })

  it('follows code to another file, also if it was renamed', () => {
    expect(mutate('f(a)', 'a', ['', 'g(); f(a)'])).toBe('g(); a')
    expect(mutate('f(a, b, c)', 'c', ['', 'f(a, b, d)'])).toBe('d')
  })

  it.each([
    ['two exact matches', 'f(a)', ['f(a); f(a)']],
    ['two renamings', 'f(a)', ['f(b); f(c)']],
    ['a renaming and a move', 'f(a)', ['f(b)', 'f(a)']],
  ] as const)('does not choose between %s', (_, find, files) => {
    expect(() => mutate(find, '', files)).toThrow('match equally')
  })

  it.each([
    ['another operator', 'a < b', ['a <= b']],
    ['a keyword for a name', 'f(a)', ['f(null)']],
    ['two names for one', 'f(a, a)', ['f(b, c)']],
    ['one name for two', 'f(a, b)', ['f(a, a)']],
    ['mostly other names', 'f(a, b)', ['f(c, d)']],
    ['another member', 'log.sync()', ['log.close(); log.sync(1)']],
    ['another variable', 'at += size', ['at += step; visit(size)']],
    ['a short lookalike in another file', 'f(a)', ['', 'f(b)']],
  ] as const)('does not match %s', (_, find, files) => {
    expect(() => mutate(find, '', files)).toThrow('neither a.ts nor its package has code like')
  })

  const files = [
    'interface I { end: number }\nclass A { f(log) { return 1 } g(end) { return end } }',
    'export const size = (log) => log.bytes // not its weight',
  ] as const

  it.each([
    ['return (', 'does not parse'],
    ['return this.#gone', 'does not parse'],
    ['return end', 'unknown names: end'],
    ['return { end }', 'unknown names: end'],
    ['return this.bytes', 'unknown names: bytes'],
    ['return log.weight', 'unknown names: weight'],
    ["return log['weight']", 'unknown names: weight'],
    ['log.weight = 0', 'unknown names: weight'],
    ['const { weight } = log', 'unknown names: weight'],
  ])('is broken with the replacement %s', (replace, problem) => {
    expect(() => mutate('return 1', replace, files)).toThrow(problem)
  })

  it('may use globals, builtins, members of the package and its own variables', () => {
    const replace = 'const [own] = [Infinity].map((one) => one + log.bytes); return this.g(own)'
    expect(mutate('return 1', replace, files)).toContain(replace)
  })
})
