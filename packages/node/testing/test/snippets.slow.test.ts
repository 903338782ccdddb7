import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { programOf, runProgram } from './run-program.ts'

/** A scratch directory in which imports resolve, but which the type checker, linter and test runner ignore. */
const CACHE = fileURLToPath(new URL('../.cache', import.meta.url))

/**
 * A Vitest config in which Node loads the packages instead of Vitest, as happens when they are installed in
 * node_modules.
 */
const CONFIG = String.raw`export default {
  test: { testTimeout: 120_000, hookTimeout: 120_000, server: { deps: { external: [/\/packages\/[^/]+\/[^/]+\/src\//] } } },
}`

/** Returns a page's code blocks that begin with a file name. */
async function filesOf(page: string): Promise<readonly { readonly name: string; readonly source: string }[]> {
  const text = await readFile(new URL(page, import.meta.url), 'utf8')
  return Array.from(text.matchAll(/^```ts\n\/\/ (\S+\.m?ts)\n(.*?)^```$/gms), ([, name = '', source = '']) => ({
    name,
    source,
  }))
}

async function runTests(files: Awaited<ReturnType<typeof filesOf>>): ReturnType<typeof runProgram> {
  await mkdir(CACHE, { recursive: true })
  const directory = await mkdtemp(join(CACHE, 'snippets-'))
  try {
    // Change only the timeout in the examples, because the machine may be busy.
    for (const { name, source } of files)
      await writeFile(
        join(directory, name),
        source.replace('createTestCluster({', 'createTestCluster({ timeoutMs: 60_000,'),
      )
    await writeFile(join(directory, 'vitest.config.mjs'), CONFIG)
    return await runProgram(directory, [programOf('vitest', 'vitest.mjs'), 'run'])
  } finally {
    await rm(directory, { recursive: true })
  }
}

const PASSED = { code: 0, output: expect.stringMatching(/Tests\s+1 passed/) }

it.each([
  ['../README.md', ['billing.test.ts', 'billing.ts']],
  ['../../../../docs/develop/testing.md', ['orders.test.mts']],
])('the examples in %s run as they are', async (page, names) => {
  const files = await filesOf(page)
  expect(files.map(({ name }) => name)).toEqual(names)
  expect(await runTests(files)).toEqual(PASSED)
})

it('the test in docs/develop/delayed-delivery.md runs as it is', async () => {
  const text = await readFile(new URL('../../../../docs/develop/delayed-delivery.md', import.meta.url), 'utf8')
  const [, source = ''] = /^## Test a delay$.*?^```ts\n(.*?)^```$/ms.exec(text) ?? []
  expect(await runTests([{ name: 'reminder.test.mts', source }])).toEqual(PASSED)
})
