import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { affectedTests } from '../../../../scripts/tests/affected.ts'
import { checkCpuBudget } from '../../../../scripts/tests/cpu-budget.ts'

const FILES = {
  'packages/core/base/package.json': '{ "exports": { ".": "./src/index.ts" } }',
  'packages/core/base/src/index.ts': "export * from './ids.ts'",
  'packages/core/base/src/ids.ts': '',
  'packages/core/base/test/golden.test.ts': '',
  'packages/cli/package.json': '{}',
  'packages/cli/test/user.test.ts': "import '@millrace/base'",
  'packages/cli/test/manual.test.ts': "read('cli.md')",
}

it.each([
  ['packages/core/base/src/ids.ts', ['user']],
  ['packages/core/base/test/golden.test.ts', ['golden']],
  ['packages/core/base/test/golden.json', ['user', 'golden']],
  ['docs/cli.md', ['manual']],
  ['docs/other.md', []],
  ['packages/cli/test/deleted.test.ts', []],
  ['vitest.config.ts', ['manual', 'user', 'golden']],
])('a change of %s selects the tests %j', (changed, expected) => {
  const root = mkdtempSync(join(tmpdir(), 'millrace-affected-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const [path, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  execFileSync('git', ['init', '--quiet'], { cwd: root })
  expect(affectedTests(root, [changed]).map((path) => basename(path, '.test.ts'))).toEqual(expected)
})

it.each([1, 10])('the CPU budget finds the same file on a machine that is %i times slower', (factor) => {
  const light = Array.from({ length: 500 }, (_, at) => ({ path: `light-${at}`, cpuSeconds: (factor * at) / 2000 }))
  expect(checkCpuBudget(light).passed).toBe(true)
  const { passed, output } = checkCpuBudget([...light, { path: 'heavy', cpuSeconds: 8 * factor }])
  expect([passed, output]).toEqual([false, expect.stringMatching(/^heavy used .*\n$/)])
})
