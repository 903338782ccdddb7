import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { CLOCK, Preload, SYNCS } from '../../src/faults/preloads.ts'

const HOUR_MS = 3_600_000

/** Runs a script under a fault. The script gets the path of the file with the amount. */
function runWith(fault: typeof SYNCS, ms: number, script: string): Promise<{ stdout: string; stderr: string }> {
  const directory = mkdtempSync(join(tmpdir(), 'chaos-preloads-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const preload = new Preload(fault, directory)
  preload.set(ms)
  return promisify(execFile)(process.execPath, [preload.option, '--eval', script, preload.file])
}

test('a process reads the shifted time, and reports the shift once', async () => {
  const { stdout, stderr } = await runWith(CLOCK, HOUR_MS, 'Date.now(); process.stdout.write(new Date().toISOString())')
  expect(Math.round((Date.parse(stdout) - Date.now()) / HOUR_MS)).toBe(1)
  expect(stderr).toBe(`The clock is shifted by ${HOUR_MS} ms.\n`)
})

test('a sync waits until its delay is lifted', async () => {
  const script = `fs.fsync(fs.openSync(process.argv[1], 'r+'), () => console.log('synced'))
    setTimeout(() => (console.log('lifted'), fs.writeFileSync(process.argv[1], '0')), 200)`
  expect((await runWith(SYNCS, HOUR_MS, script)).stdout).toBe('lifted\nsynced\n')
})
