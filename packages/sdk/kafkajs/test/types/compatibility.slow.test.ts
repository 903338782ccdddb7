// Checks the source's types against those of KafkaJS. The installation test does the same for the packed declarations.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { ORIGINAL, typeErrors } from './compatibility.ts'

const TIMEOUT_MS = 240_000

it('every type of kafkajs has a compatible one, and the sample programs compile', { timeout: TIMEOUT_MS }, async () => {
  expect(await typeErrors(join(import.meta.dirname, '../../src/index.ts'))).toBe('')
})

it(
  "in kafkajs's own declarations, the checks find planted differences and the sample programs compile",
  { timeout: TIMEOUT_MS },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-kafkajs-planted-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const planted = readFileSync(ORIGINAL, 'utf8')
      .replace('type ConsumerEachBatchPayload', 'type Renamed')
      .replace('authenticationTimeout?: number', '')
      .replace('clientHost: string', 'readonly $&')
      .replace('sessionToken?: string', 'sessionToken?: number')
    writeFileSync(join(directory, 'index.d.ts'), planted)
    const errors = await typeErrors(join(directory, 'index.d.ts'))
    for (const found of [
      'ConsumerEachBatchPayload',
      '.authenticationTimeout',
      '.clientHost is writable',
      'sessionToken',
    ])
      expect(errors).toContain(found)
    expect(errors).not.toMatch(/^\w+\.ts\(/m)
  },
)
