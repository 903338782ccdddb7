import { simulate } from '@millrace/sim'
import { expect, inject, test } from 'vitest'
import { Instances } from './instances.ts'

const SEEDS = 2 * inject('depth')
/** The first seed. With every fourth seed, the cluster itself has no faults. */
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 3)

/**
 * Broker settings: fsync so that acknowledged records survive power cuts, and no compaction because the checks need the
 * full log.
 */
const PROPERTIES = {
  'flush.mode': 'fsync',
  'log.cleaner.enable': 'false',
  'transaction.state.log.num.partitions': '2',
}

test.each(Array.from({ length: SEEDS }, (_, at) => FIRST + at))(
  'instances that write at the same time see the same records, and none decides on an old state (seed %i)',
  async (seed) => {
    const faults = seed % 4 !== 0
    let instances: Instances | null = null
    const report = await simulate({
      seed,
      faults,
      properties: PROPERTIES,
      workload: async (cluster) => {
        instances = new Instances(cluster, seed, faults)
        await instances.run(3)
      },
    })
    expect(report.violation).toBeNull()
    const { changes } = instances as unknown as Instances
    // The last change must succeed, because the cluster has healed by then.
    expect(changes.at(-1)?.version).toBeGreaterThan(0)
  },
)
