import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'

test.each(['tcp', 'http2'])('%s messages stay intact in a process that survives uncaught exceptions', (transport) => {
  const program = join(import.meta.dirname, 'programs/surviving-reader.ts')
  expect(execFileSync(process.execPath, [program, transport], { encoding: 'utf8' })).toBe('10 intact')
})
