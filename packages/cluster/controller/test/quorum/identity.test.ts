import { IoError } from '@millrace/base'
import { memoryWorld } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { type IdentityResult, readIdentity, writeIdentity } from '../../src/quorum/identity.ts'
import { MemberStore } from '../../src/quorum/member-store.ts'
import { SnapshotFiles } from '../../src/quorum/snapshot-files.ts'
import type { QuorumConfig } from '../../src/quorum/types.ts'

const SELF = 'AAAAAAAAAAAAAAAAAAAAAQ'
const CLUSTER = 'BBBBBBBBBBBBBBBBBBBBBQ'
const identity = {
  directoryId: SELF,
  clusterId: CLUSTER,
  formation: { clusterId: CLUSTER, voters: [{ id: 1, directoryId: SELF }] },
  store: 'raft',
}

describe('the identity file of a member', () => {
  it('is read as it was written, and any flipped bit is detected', async () => {
    const { disk } = memoryWorld({ name: 'member' })
    const read = (): Promise<IdentityResult> =>
      new Promise((resolve) => readIdentity(disk, '/meta', (_error, answer) => resolve(answer)))
    await new Promise<void>((resolve) => disk.mkdir('/meta', () => resolve()))
    await new Promise<void>((resolve) => writeIdentity(disk, '/meta', identity, () => resolve()))
    expect(await read()).toEqual({ kind: 'read', identity })
    const file = disk.openBlocking('/meta/quorum-identity.json', 'read')
    const whole = new Uint8Array(file.size)
    file.readBlocking(0, whole)
    const others: IdentityResult[] = []
    for (let at = 0; at < whole.length * 8; at++) {
      const flipped = whole.slice()
      flipped[at >> 3] = (flipped[at >> 3] as number) ^ (1 << (at & 7))
      disk.openBlocking('/meta/quorum-identity.json', 'create').appendBlocking([flipped])
      const answer = await read()
      if (answer.kind === 'read' && JSON.stringify(answer.identity) !== JSON.stringify(identity)) others.push(answer)
    }
    expect(others).toEqual([])
  })

  it('counts only when its name is on disk, because the process that wrote it may have been killed', async () => {
    const world = memoryWorld({ name: 'member' })
    await new Promise<void>((resolve) => world.disk.mkdir('/meta', () => resolve()))
    await new Promise<void>((resolve) => writeIdentity(world.disk, '/meta', identity, () => resolve()))
    world.disk.syncDir = (path, done) =>
      queueMicrotask(() => done(path === '/meta' ? new IoError('EIO', path, 'the sync failed') : null))
    const config = { nodeId: 1, directory: '/meta', directoryId: SELF, clusterId: null, voters: [] }
    const files = new SnapshotFiles(world, '/meta')
    const store = new MemberStore(world, config as unknown as QuorumConfig, files)
    const error = await new Promise<Error | null>((resolve) => store.open((failed) => resolve(failed)))
    expect(error?.message).toContain('the sync failed')
  })
})
