import { describe, expect, it } from 'vitest'
import { ClusterIds, type MachineDirectories } from '../../src/invariants/cluster-ids.ts'

/** A machine whose log directories belong to these clusters. */
function machine(host: string, clusters: Readonly<Record<string, string | null>>, intact = true): MachineDirectories {
  const peek = (path: string, _at: number, into: Uint8Array): number => {
    const id = clusters[path.replace('/meta.properties', '')]
    if (id === undefined) return -1
    return new TextEncoder().encodeInto(`version=1\n${id === null ? '' : `cluster.id=${id}\n`}`, into).written
  }
  return { host, storage: { peek, intact }, config: { logDirs: Object.keys(clusters) } }
}

describe('the cluster ids in log directories', () => {
  it('may all be equal or still unset', () => {
    const machines = [machine('a', { '/data': 'one', '/more': null }), machine('b', { '/data': 'one' })]
    expect(() => new ClusterIds().check(machines, true)).not.toThrow()
  })

  it('must not differ', () => {
    const machines = [machine('a', { '/data': 'one' }), machine('b', { '/data': 'one', '/more': 'two' })]
    expect(() => new ClusterIds().check(machines, false)).toThrow('/more of b belongs to cluster two, others to one')
  })

  it('may differ on a disk with bit rot', () => {
    const machines = [machine('a', { '/data': 'onf' }, false), machine('b', { '/data': 'one' })]
    expect(() => new ClusterIds().check(machines, true)).not.toThrow()
  })

  it('must not change after the first committed entry', () => {
    const ids = new ClusterIds()
    ids.check([machine('a', { '/data': 'lost' })], false)
    ids.check([machine('a', { '/data': 'one' })], true)
    ids.check([machine('a', { '/data': null })], true)
    expect(() => ids.check([machine('a', { '/data': 'two' })], true)).toThrow('OneCluster')
  })
})
