import { MemoryDisk, MemoryLogger, SystemClock } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { readBrokerEpoch, writeBrokerEpoch } from '../../src/directories/broker-epoch-file.ts'
import type { LogDirectory } from '../../src/directories/log-directory.ts'

async function machine(quotaBytes?: number) {
  const disk = new MemoryDisk({ clock: new SystemClock(), ...(quotaBytes === undefined ? {} : { quotaBytes }) })
  await new Promise<void>((resolve) => disk.mkdir('/data', () => resolve()))
  const log = new MemoryLogger()
  const directory = { path: '/data', clean: true }
  const directories = { usable: [directory as LogDirectory] }
  return {
    disk,
    log,
    directory,
    read: () => new Promise<number>((resolve) => readBrokerEpoch(disk, directories, resolve)),
    write: (epoch: number) =>
      new Promise<void>((resolve) => writeBrokerEpoch({ disk, log }, directories, epoch, resolve)),
  }
}

describe('the broker epoch of the last incarnation', () => {
  it('is the one that was written last', async () => {
    const { read, write } = await machine()
    await write(41)
    await write(42)
    expect(await read()).toBe(42)
  })

  it('is unknown without a file, if the file is invalid, and after a crash', async () => {
    const { disk, directory, read, write } = await machine()
    expect(await read()).toBe(-1)
    await write(7)
    directory.clean = false
    expect(await read()).toBe(-1)
    directory.clean = true
    disk.openBlocking('/data/broker-epoch', 'create').appendBlocking([new TextEncoder().encode('-7')])
    expect(await read()).toBe(-1)
  })

  it('stays the old one if the disk is full, which is logged', async () => {
    const { log, read, write } = await machine(4)
    await write(7)
    expect(log.lines).toEqual([])
    await write(123_456)
    expect(log.lines.map(({ event }) => event)).toEqual([
      'cannot write the broker epoch to /data: the next start treats this shutdown as a crash',
    ])
    expect(await read()).toBe(7)
  })
})
