import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { programOf, runProgram } from './run-program.ts'

const directory = fileURLToPath(new URL('runners', import.meta.url))

it('runs in node:test, in parallel files', async () => {
  const { code, output } = await runProgram(directory, ['--test', 'node-test.mjs', 'parallel-node-test.mjs'])
  expect(output).toMatch(/pass 2\b/)
  expect(code).toBe(0)
})

it('runs in vitest, in parallel files, with and without a cluster for all of them', async () => {
  const { code, output } = await runProgram(directory, [
    programOf('vitest', 'vitest.mjs'),
    'run',
    '--config',
    'vitest.config.mjs',
  ])
  expect(output).toMatch(/Tests\s+3 passed/)
  expect(output).not.toContain('did not exit')
  expect(code).toBe(0)
})

it('runs in jest, in parallel files, with and without a cluster for all of them', async () => {
  const jest = programOf('jest', 'bin/jest.js')
  const { code, output } = await runProgram(directory, [
    '--experimental-vm-modules',
    jest,
    '--config',
    'jest.config.json',
    '-w',
    '2',
  ])
  expect(output).toMatch(/Tests:\s+3 passed/)
  expect(output).not.toMatch(/did not exit|open handle|failed to exit/)
  expect(code).toBe(0)
})
