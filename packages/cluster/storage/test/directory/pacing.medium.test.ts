import { LIMITS } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { DEFAULT_LOG_CONFIG, type PartitionLog } from '../../src/index.ts'
import { batchAt, createLog, openDirectory, Reports, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const LOGS = 400

/** Opens a directory with a producer that appends to a log of its own while it is active. */
function site(producer: { isActive: boolean }) {
  const opened = openDirectory(new SimWorld(1))
  const { world, directory } = opened
  const { log } = createLog(opened, DEFAULT_LOG_CONFIG)
  const produce = (): void => {
    if (producer.isActive) log.append([batchAt({ at: log.endOffset })], 0)
    world.timers.after(15_000, produce)
  }
  produce()
  const createAll = (): PartitionLog[] => {
    const logs: PartitionLog[] = []
    for (let partition = 1; partition <= LOGS; partition++) {
      const request = { topic: 'topic', topicId: TOPIC_ID, partition, config: DEFAULT_LOG_CONFIG, startOffset: 0 }
      directory.create({ ...request, events: new Reports() }, (error, created) => error ?? logs.push(created))
    }
    world.until(() => logs.length === LOGS)
    return logs
  }
  return { world, createAll }
}

describe('work for many logs', () => {
  it('pauses between creations only if a producer is active', () => {
    const [alone = 0, shared = 0] = [false, true].map((isActive) => {
      const { world, createAll } = site({ isActive })
      const beganUs = world.clock.monotonicUs()
      createAll()
      return world.clock.monotonicUs() - beganUs
    })
    expect(shared / alone).toBeGreaterThan(1.5)
    expect(shared / alone).toBeLessThan(4)
  })

  it.each([
    [true, 900_000, 1_200_000],
    [false, 0, 600_000],
  ])('spreads the syncs of a checkpoint only if a producer is active: %s', (isActive, minUs, maxUs) => {
    const producer = { isActive: true }
    const { world, createAll } = site(producer)
    for (const log of createAll()) log.append([batchAt({ at: 0 })], 0)
    producer.isActive = isActive
    const syncsUs: number[] = []
    world.disk.fault = (operation, path) =>
      void (operation === 'sync' && /-[1-9]\d*\/0+\.log$/.test(path) && syncsUs.push(world.clock.monotonicUs()))
    world.run(LIMITS.journalCheckpointUs + 5_000_000)
    expect(syncsUs).toHaveLength(LOGS)
    expect(Math.max(...syncsUs) - Math.min(...syncsUs)).toSatisfy((us: number) => us >= minUs && us <= maxUs)
  })
})
