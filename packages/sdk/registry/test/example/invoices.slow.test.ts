import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'

it('the example runs with one command, also for the second time', async () => {
  await using cluster = await createTestCluster({ registry: true })
  const program = fileURLToPath(new URL('invoices.ts', import.meta.url))
  const args = [program, ...cluster.bootstrap, cluster.registry]
  for (const _ of [1, 2]) {
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
    expect(stdout).toBe("{ id: 7, note: 'a gift' }\n")
    expect(stderr).toBe('')
  }
})
