import { expect, it } from 'vitest'
import { runProgram } from './run-program.ts'

it('a process ends by itself after its clusters were closed, failed to start or were killed', async () => {
  const { code, output } = await runProgram(import.meta.dirname, ['programs/open-and-close.ts'])
  expect(output.split('\n')).toEqual([
    'close',
    'await using',
    'kill while a node starts',
    'Node 2 was killed or stopped before it was ready.',
    'failed start',
    'Port PORT on 127.0.0.1 is in use by another program.',
    'all closed',
    '',
  ])
  expect(code).toBe(0)
})
