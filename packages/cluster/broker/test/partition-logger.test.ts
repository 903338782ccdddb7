import { MemoryLogger } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { PartitionLogger } from '../src/partition-logger.ts'

describe('events of partitions', () => {
  it('are logged one by one while they are few, and counted if many have the same one in a turn', () => {
    const log = new MemoryLogger()
    let scheduled = 0
    const logger = new PartitionLogger(log, () => scheduled++)
    for (let partition = 0; partition < 1000; partition++) logger.info({ partition }, 'leading partition')
    logger.warn({ partition: 1 }, 'other')
    logger.flush()
    expect(log.lines.length).toBe(12)
    expect(log.lines.at(-1)).toMatchObject({
      level: 'info',
      event: 'leading partition: more partitions not listed',
      fields: { partitions: 990 },
    })
    expect(scheduled).toBe(2)
    logger.info({ partition: 5 }, 'leading partition')
    logger.flush()
    expect(log.lines.length).toBe(13)
  })

  it('are counted by their kind if their texts differ', () => {
    const log = new MemoryLogger()
    const logger = new PartitionLogger(log, () => {})
    for (let partition = 0; partition < 12; partition++)
      logger.info({ partition }, `log truncated to ${partition}`, 'log truncated')
    logger.flush()
    expect(log.lines.length).toBe(11)
    expect(log.lines.at(-1)).toMatchObject({
      event: 'log truncated: more partitions not listed',
      fields: { partitions: 2 },
    })
  })
})
