import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { ContractCase } from './contract/index.ts'

/** Runs the cases of a contract as tests. */
export function holdTo(what: string, cases: readonly ContractCase[]): void {
  describe(`The contract of ${what}`, () => {
    test.for(cases)('$name', async ({ run }) => {
      await expect(run()).resolves.toBeUndefined()
    })
  })
}

/** An empty directory, and a function that deletes it. */
export function temporaryDirectory(): { readonly path: string; remove(): void } {
  const path = mkdtempSync(join(tmpdir(), 'millrace-runtime-'))
  return { path, remove: () => rmSync(path, { recursive: true }) }
}
