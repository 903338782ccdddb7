import { overrideLimits } from '@millrace/base'
import { expect, it } from 'vitest'
import { IoQueues } from '../../src/disk/io-queues.ts'
import { JOURNAL_FILE_BYTES, JournalFiles } from '../../src/journal/files.ts'
import { BLOCK_BYTES } from '../../src/journal/format.ts'
import { openDirectory } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

it('the zeros that extend a journal file are whole blocks, and take at most half of the I/O window', () => {
  using _limits = overrideLimits({ ioWindowBytes: 21 * BLOCK_BYTES })
  const world = new SimWorld(1)
  const { path } = openDirectory(world, { flushMode: 'pagecache' }).directory
  const files = new JournalFiles({ disk: world.disk, path, fileBytes: JOURNAL_FILE_BYTES })
  world.awaitCall<void>((done) => files.roll(done))
  expect(files.nextPosition(BLOCK_BYTES, new IoQueues())?.growth).toBe(10 * BLOCK_BYTES)
})
