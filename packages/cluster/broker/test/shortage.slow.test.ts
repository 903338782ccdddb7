import { type Disk, ErrorCode, type File, IoError } from '@millrace/base'
import { expect, it } from 'vitest'
import { bigBatch, Cluster, eventually, type TestBroker } from './cluster.ts'

interface Shortage {
  /** The files that could not be opened. */
  readonly refused: ReadonlySet<string>
  end(): void
}

/** Simulates running out of file descriptors. */
function exhaust({ disk }: TestBroker): Shortage {
  const { open, openBlocking, syncDir } = disk
  const refused = new Set<string>()
  const refuse = (path: string): IoError => {
    refused.add(path)
    return new IoError('EMFILE', path, 'too many open files')
  }
  const without: Pick<Disk, 'open' | 'openBlocking' | 'syncDir'> = {
    open: (path, _, done) => void setTimeout(() => done(refuse(path), null as unknown as File), 0),
    openBlocking: (path) => {
      throw refuse(path)
    },
    syncDir: (path, done) => void setTimeout(() => done(refuse(path)), 0),
  }
  Object.assign(disk, without)
  return { refused, end: () => void Object.assign(disk, { open, openBlocking, syncDir }) }
}

it('a broker that runs out of file descriptors recovers by itself, and loses no record', async () => {
  await using cluster = await Cluster.started('handles', 1)
  await cluster.topic('t', [1], { 'segment.bytes': '1048576' })
  const broker = cluster.broker(1)
  expect((await broker.append('t', bigBatch(1_000_000))).error).toBe(ErrorCode.NONE)
  const shortage = exhaust(broker)
  // This append rolls a new segment, which needs a file descriptor.
  expect((await broker.append('t', bigBatch(1_000_000))).error).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
  expect(broker.log.lines.map(({ event }) => event).join()).toContain('is out of file descriptors: raise LimitNOFILE')
  // A journal checkpoint needs descriptors too, to sync the index files and write its own files.
  await eventually(() => expect([...shortage.refused].join()).toMatch(/index|checkpoint/))
  shortage.end()
  await eventually(async () => expect((await broker.produce('t', ['b'])).error).toBe(ErrorCode.NONE))
  expect(broker.fatal).toBeNull()
  broker.kill()
  await broker.start()
  await eventually(async () => expect(await broker.read('t')).toHaveLength(2))
})
