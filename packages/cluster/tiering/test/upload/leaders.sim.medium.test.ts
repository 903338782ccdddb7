import { overrideLimits } from '@millrace/base'
import { describe, expect, inject, it } from 'vitest'
import { ModelCluster } from './model-cluster.ts'

const first = Number(process.env['MILLRACE_SEED'] ?? 1)
const seeds = Array.from({ length: 20 * inject('depth') }, (_, at) => first + at)

describe('the leaders of a tiered partition', () => {
  it.each(seeds)('lose no record and leave no garbage, whatever the bucket and the controller do, seed %i', (seed) => {
    using _ = overrideLimits({ manifestSegments: 1 + (seed % 5) })
    const cluster = new ModelCluster(seed)
    cluster.run(300)
    cluster.settle()
    expect(cluster.head.version).toBeGreaterThan(0)
  })
})
