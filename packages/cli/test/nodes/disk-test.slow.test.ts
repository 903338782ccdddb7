import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Disk, Done } from '@millrace/base'
import { expect, it } from 'vitest'
import { forecast } from '../../src/commands/nodes/disk-test.ts'
import { measureDisk } from '../../src/disk-workloads.ts'
import { temporaryFiles } from '../apply/fixtures.ts'
import { run, start } from '../command.ts'

const { directory, write } = temporaryFiles()
write('kept', 'journal')

/** Measures a disk that serves one write at a time, in virtual time. */
function measureModel(latencyMs: number, megabytesPerSecond: number) {
  let [nowMs, dirtyBytes] = [0, 0]
  const persist = (bytes: number, done: Done<void>): void =>
    void setImmediate(() => {
      nowMs += Math.max(latencyMs, bytes / megabytesPerSecond / 1000)
      done(null)
    })
  const file = {
    writeAt: (_at: number, [bytes]: [Buffer], done: Done<void>) => persist(bytes.length, done),
    appendBlocking: ([bytes]: [Buffer]) => (dirtyBytes = bytes.length),
    sync: (done: Done<void>) => persist(dirtyBytes, done),
    close: (done: Done<void>) => done(null),
  }
  const disk = { open: (_path: string, _mode: string, done: Done<object>) => done(null, file) } as Disk
  const { signal } = new AbortController()
  return measureDisk({ disk, directory, durationMs: 1_000, nowMs: () => nowMs, signal, onProgress: () => {} })
}

it.each([
  [0.1, 1_000, 'fast'],
  [1, 125, 'sufficient'],
  [12, 80, 'slow'],
  [1, 20, 'slow'],
])('a disk with %d ms and %d MB/s is %s', async (latencyMs, rate, verdict) => {
  expect(forecast(await measureModel(latencyMs, rate))).toEqual({
    verdict,
    idleLatencyMs: latencyMs,
    loadedP99Ms: expect.closeTo(2 * (latencyMs + 1048.576 / rate), 0),
    smallBatchBytesPerSecond: (rate * 1e6) / 2,
    largeBatchBytesPerSecond: rate * 1e6,
  })
})

it('the command leaves the directory as it was, also when it is interrupted', { timeout: 120_000 }, async () => {
  const { code, stdout } = await run(['disk', 'test', directory, '--duration', '100ms'])
  expect({ code, stdout }).toEqual({ code: 0, stdout: expect.stringMatching(/Expect the disk to add about [\d.]+ ms/) })
  const command = start(['disk', 'test', directory, '--duration', '1m'])
  await command.stderr.until('Allocating')
  command.kill('SIGINT')
  expect(await command.ended).toMatchObject({ code: 130, stdout: '' })
  expect(readdirSync(directory)).toEqual(['journal'])
})

it.each(['missing', 'journal'])('the path %s is refused because it is not a directory', async (name) => {
  const ended = await run(['disk', 'test', join(directory, name)])
  expect(ended).toMatchObject({ code: 1, stderr: expect.stringContaining('Name an existing directory') })
})
