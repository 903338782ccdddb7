import { ErrorCode, type File, IoError } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { Cluster, eventually, type TestBroker } from './cluster.ts'

const SEGMENT = '/data/t-0/00000000000000000000.log'

/**
 * Writes two records and restarts the broker, so that the records must be read from disk. Those reads fail while the
 * returned object has `isBad` set.
 */
async function withBadSector(broker: TestBroker): Promise<{ isBad: boolean }> {
  expect((await broker.produce('t', ['a', 'b'])).error).toBe(ErrorCode.NONE)
  await broker.stop()
  const sector = { isBad: false }
  const spoiled = (file: File): File => {
    const read = file.read.bind(file)
    file.read = (at, into, done) => {
      if (sector.isBad && file.path === SEGMENT) setImmediate(() => done(new IoError('EIO', SEGMENT, 'bad sector'), 0))
      else read(at, into, done)
    }
    return file
  }
  const { disk } = broker
  const [open, openNow] = [disk.open.bind(disk), disk.openBlocking.bind(disk)]
  disk.open = (path, how, done) => open(path, how, (error, file) => done(error, error === null ? spoiled(file) : file))
  disk.openBlocking = (path, how) => spoiled(openNow(path, how))
  await broker.start()
  return sector
}

describe('a leader that cannot read its records', () => {
  it('gives way to a replica that can', async () => {
    await using cluster = await Cluster.started('bad sector', 2)
    await cluster.topic('t', [1, 2])
    await cluster.isr('t', [1, 2])
    const broker = cluster.broker(1)
    const sector = await withBadSector(broker)
    await cluster.isr('t', [1, 2])
    cluster.controller.force('t', { leader: 1 })
    await eventually(() => expect(broker.replica('t').latestOffset(-1, 0).error).toBe(ErrorCode.NONE))
    sector.isBad = true
    await expect(broker.read('t')).rejects.toThrow(/./)
    // The repaired file is unreadable too, which the consumer's retries reveal.
    await eventually(async () => {
      await expect(broker.read('t')).rejects.toThrow(/./)
      expect(await cluster.broker(2).read('t')).toEqual(['a', 'b'])
    })
  })

  it('stays leader and keeps them if it is the only replica', async () => {
    await using cluster = await Cluster.started('only replica', 1)
    await cluster.topic('t', [1])
    const broker = cluster.broker(1)
    const sector = await withBadSector(broker)
    await eventually(() => expect(broker.replica('t').latestOffset(-1, 0).error).toBe(ErrorCode.NONE))
    sector.isBad = true
    await expect(broker.read('t')).rejects.toThrow(/./)
    expect((await broker.produce('t', ['c'])).error).toBe(ErrorCode.NONE)
    sector.isBad = false
    expect(await broker.read('t')).toEqual(['a', 'b', 'c'])
  })
})
