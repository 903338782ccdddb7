// Stands in for `vitest` in the test files of a mutation run. It collects the tests, so that the runner can call them
// again for each mutant.
export { expect, vi } from 'vitest'

type Body = (...args: unknown[]) => unknown
type Define = (name: string, body: Body) => void

interface Suite {
  readonly name: string
  readonly before: Body[]
  readonly after: Body[]
}

export interface Test {
  readonly name: string
  run(): Promise<void>
}

const tests: Test[] = []
/** The suites that are being defined, from the innermost one to the file. */
let suites: readonly Suite[] = []

export async function collectTests(url: string): Promise<Test[]> {
  suites = [{ name: '', before: [], after: [] }]
  await import(url)
  return tests.splice(0)
}

export const describe = withEach((name, body) => {
  suites = [{ name, before: [], after: [] }, ...suites]
  body()
  suites = suites.slice(1)
})

export const it = withEach((name, body) => {
  const path = suites.toReversed()
  tests.push({
    name: [...path.slice(1).map((suite) => suite.name), name].join(' '),
    async run() {
      try {
        for (const hook of path.flatMap(({ before }) => before)) await hook()
        await body()
      } finally {
        for (const hook of path.flatMap(({ after }) => after).toReversed()) await hook()
      }
    },
  })
})

export function beforeEach(hook: Body): void {
  suites[0]?.before.push(hook)
}

export function afterEach(hook: Body): void {
  suites[0]?.after.push(hook)
}

export function inject(_key: 'depth'): number {
  return Number(process.env['MILLRACE_DEPTH'] ?? 1)
}

function withEach(define: Define): Define & { each(rows: readonly unknown[]): Define } {
  function each(rows: readonly unknown[]): Define {
    const argumentLists = rows.every(Array.isArray) ? rows : rows.map((row) => [row])
    return (name, body) => argumentLists.forEach((args, at) => define(`${name} #${at + 1}`, () => body(...args)))
  }
  return Object.assign(define, { each })
}
