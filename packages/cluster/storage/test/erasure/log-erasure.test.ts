import { setImmediate } from 'node:timers/promises'
import { IoError } from '@millrace/base'
import { expect, test, vi } from 'vitest'
import { Eraser } from '../../src/index.ts'
import { createLog, openDirectory, SMALL } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'
import { eraserBelow, keyedBatch, settled } from './erasing.ts'

test('an erasure gives up a log that is deleted while its sync is waiting', async () => {
  const world = new SimWorld(1)
  const opened = openDirectory(world)
  const { log } = createLog(opened)
  const outcome = opened.directory.erasure
    .eraseLog(log, new Eraser([]), () => {})
    .catch((error: Error) => error.message)
  await setImmediate()
  opened.directory.delete(log)
  world.run(1_000_000)
  expect(await outcome).toContain('the log is closed')
})

test('a segment that an erasure has emptied expires on time after a restart', async () => {
  const config = { ...SMALL, retentionMs: 100_000 }
  const world = new SimWorld(1)
  const opened = openDirectory(world)
  const { log } = createLog(opened, config)
  const writtenMs = world.clock.wallMs()
  log.append([keyedBatch('ada', 0, writtenMs)], writtenMs)
  world.run(90_000_000)
  await settled(
    world,
    opened.directory.erasure.eraseLog(log, eraserBelow(1), () => {}),
  )
  world.awaitCall<void>((done) => opened.directory.close(done))
  const [found] = openDirectory(world).found.logs
  found?.configure(config)
  expect([99_000, 101_000].map((ageMs) => found?.applyRetention(1, writtenMs + ageMs))).toEqual([0, 1])
})

test('a journal file whose removal has failed is removed by the next attempt', async () => {
  const world = new SimWorld(1)
  const opened = openDirectory(world)
  createLog(opened).log.append([keyedBatch('ada', 0, 1)], 1)
  world.run(1_000_000)
  vi.spyOn(world.disk, 'remove').mockImplementationOnce((path, done) => done(new IoError('EIO', path, 'I/O error')))
  const eraseJournal = () => settled(world, opened.directory.erasure.eraseJournal())
  await expect(eraseJournal()).rejects.toThrow('the file is not removed yet')
  await eraseJournal()
})
