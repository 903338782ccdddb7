import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Eraser } from '../../src/index.ts'
import { createLog, openDirectory } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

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
