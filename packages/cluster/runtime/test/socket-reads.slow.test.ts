import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'

test('messages stay intact in a process that survives uncaught exceptions', () => {
  const program = join(import.meta.dirname, 'programs/surviving-reader.ts')
  expect(execFileSync(process.execPath, [program], { encoding: 'utf8' })).toBe('10 intact')
})
