import type { ClusterImage } from '@millrace/metadata'
import { describe, expect, it } from 'vitest'
import { leftoverDirectory } from '../../../src/run/checks/leftover-directories.ts'
import type { SimNode } from '../../../src/run/cluster/sim-node.ts'

/** Runs the leftover check on a node with these directories. The node hosts the cluster's only partition. */
function leftover(...directories: readonly (readonly [name: string, topicId: string])[]): string | null {
  const storage = {
    directories: () => directories.map(([name]) => name),
    isEmpty: () => false,
    peek: (path: string, _: number, into: Uint8Array) => {
      const [, topicId] = directories.find(([name]) => path === `/data/${name}/partition.metadata`) ?? []
      return Buffer.from(`version: 0\ntopic_id: ${topicId}`).copy(into)
    },
  }
  const node = { id: 1, machine: { config: { logDirs: ['/data'] }, storage } } as unknown as SimNode
  const partition = (id: string, at: number): object | null => (id === 'new' && at === 0 ? { replicas: [1] } : null)
  return leftoverDirectory([node], { partition } as unknown as ClusterImage)
}

describe('a directory in a log directory', () => {
  it('belongs to a partition that the node has, or to none', () => {
    expect(leftover(['orders-0', 'new'], ['stray', ''], ['metadata', ''])).toBe(null)
  })

  it('is left over from a deleted topic, whatever its name is', () => {
    expect(leftover(['orders-0', 'old'])).toContain('/data/orders-0')
    expect(leftover(['orders-0.f00-delete', 'new'])).toContain('/data/orders-0.f00-delete')
    expect(leftover(['orders-1', 'new'])).toContain('/data/orders-1')
  })
})
