import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Draw, type File, fromCallback } from '@millrace/base'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { FileCalls } from '../../src/disk/file-calls.ts'
import { NodeDisk } from '../../src/disk/node-disk.ts'
import { SeededRandom } from '../../src/random.ts'
import { currentSystem } from '../../src/system.ts'

const BLOCK = 4096
const failure = (code: string) => Object.assign(new Error(code), { code })

/** Opens a file on a disk that counts its direct writes and open descriptors. */
function opened(faults: { open?: string; write?: string | undefined } = {}) {
  const directory = fs.mkdtempSync(join(tmpdir(), 'millrace-direct-'))
  onTestFinished(() => fs.rmSync(directory, { recursive: true }))
  const state = { writes: 0, direct: new Set<number>() }
  const calls: FileCalls = {
    ...fs,
    open(path, flags, mode, done) {
      expect(flags & fs.constants.O_DSYNC).not.toBe(0)
      if (faults.open !== undefined) return done(failure(faults.open), -1)
      fs.open(path, flags, mode, (error, fd) => {
        state.direct.add(fd)
        done(error, fd)
      })
    },
    writev: ((fd: number, parts: Uint8Array[], at: number, done: (error: Error | null) => void) => {
      if (state.direct.has(fd) && ++state.writes && faults.write !== undefined) done(failure(faults.write))
      else fs.writev(fd, parts, at, done)
    }) as FileCalls['writev'],
    close(fd, done) {
      state.direct.delete(fd)
      fs.close(fd, done)
    },
  }
  const path = join(directory, 'journal')
  return { path, state, file: new NodeDisk(calls).openBlocking(path, 'overwrite') }
}

const write = (file: File, at: number, ...parts: Uint8Array[]) => fromCallback((done) => file.writeAt(at, parts, done))
const close = (file: File) => fromCallback((done) => file.close(done))

describe.runIf(currentSystem().hasDirectIo)('durable writes', () => {
  it.each([1, 2, 3])('agree with reads through the page cache, whatever their size (seed %i)', async (seed) => {
    const draw = new Draw(new SeededRandom(`direct/${seed}`))
    const { path, state, file } = opened()
    const expected = Buffer.alloc(2 << 20)
    for (let step = 1; step <= 25; step++) {
      const at = Math.min(draw.between(0, 100), Math.floor(file.size / BLOCK)) * BLOCK
      const bytes = Buffer.alloc(draw.pick([BLOCK, 3 * BLOCK, 48 * BLOCK, 49 * BLOCK, 100]), step)
      const split = draw.between(0, bytes.length)
      await write(file, at, bytes.subarray(0, split), bytes.subarray(split))
      expected.set(bytes, at)
      expect(fs.readFileSync(path).equals(expected.subarray(0, file.size))).toBe(true)
    }
    await close(file)
    expect([state.writes > 0, state.direct.size]).toEqual([true, 0])
  })

  it.each([{ open: 'EINVAL' }, { open: 'EMFILE' }, { write: 'EINVAL' }])(
    'use the page cache after %o',
    async (faults) => {
      const { path, state, file } = opened(faults)
      for (const block of [0, 1]) await write(file, block * BLOCK, Buffer.alloc(BLOCK, 7))
      expect(fs.readFileSync(path)).toEqual(Buffer.alloc(2 * BLOCK, 7))
      expect(state).toEqual({ writes: 'write' in faults ? 1 : 0, direct: new Set() })
      await close(file)
    },
  )

  it('may be repeated after a full disk, but not after an I/O error', async () => {
    const faults: { write: string | undefined } = { write: 'ENOSPC' }
    const { file } = opened(faults)
    const attempt = (code?: string) => {
      faults.write = code
      return write(file, 0, Buffer.alloc(BLOCK)).then(
        () => 'written',
        (error: { code: string }) => error.code,
      )
    }
    const results = [await attempt('ENOSPC'), await attempt(), await attempt('EIO'), await attempt()]
    expect(results).toEqual(['ENOSPC', 'written', 'EIO', 'EIO'])
    await close(file)
  })
})
