import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { NodeDisk } from '../../src/disk/node-disk.ts'
import { advise, deviceReadBytes } from '../../src/disk/page-cache.ts'
import { currentSystem } from '../../src/system.ts'

const CHUNK = 65_536

it.runIf(currentSystem().controlsReadahead)('a file without readahead loads only what is read', ({ skip }) => {
  using warn = vi.spyOn(process, 'emitWarning')
  const directory = mkdtempSync(join(tmpdir(), 'millrace-page-cache-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'file')
  writeFileSync(path, new Uint8Array(16 * CHUNK).fill(1), { flush: true })
  const fd = openSync(path, 'r')
  expect(advise(fd, 'dontNeed')).toBe(true)
  closeSync(fd)
  const file = new NodeDisk().openBlocking(path, 'read')
  expect(file.disableReadahead?.()).toBe(true)
  // With readahead, the last chunks would be in the page cache before they are read.
  const loaded = Array.from({ length: 16 }, (_, chunk) => {
    const before = deviceReadBytes()
    file.readBlocking(chunk * CHUNK, new Uint8Array(CHUNK))
    return deviceReadBytes() - before
  })
  file.closeBlocking?.()
  expect([file.disableReadahead?.(), warn.mock.calls]).toEqual([false, []])
  if (loaded[0] === 0) skip('the temporary directory is not on a block device')
  expect(Math.min(...loaded)).toBeGreaterThanOrEqual(CHUNK)
})
