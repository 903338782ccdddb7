import { tmpdir } from 'node:os'
import { inflateRawSync } from 'node:zlib'
import { expect, it } from 'vitest'
import { PROCESS } from '../../../src/run/process-world.ts'
import { Members } from '../../../src/run/assignment/members.ts'
import { encodeMetadata, readCommitMetadata } from '../../../src/run/resume/offset-metadata.ts'

it('a commit stores the changelog start offsets under the name that all releases read', () => {
  const metadata = encodeMetadata([], { startOffsets: { store: 7 } })
  expect(inflateRawSync(Buffer.from(metadata, 'base64')).toString()).toBe('[["@",{"lives":{"store":7}}]]')
  expect(readCommitMetadata({ topic: 'orders', partition: 0, offset: 1, metadata })).toEqual({
    startOffsets: { store: 7 },
  })
})

it('workers exchange their state directory under the name that all releases read', () => {
  const rollout = () => ({ sharesTasksFrom: 0, tasksOf: {}, hasYielded: false })
  const members = new Members({
    world: PROCESS,
    address: '',
    version: 1,
    directory: tmpdir(),
    standbys: 0,
    rollout,
    stateful: () => [],
    copies: () => ({}),
  })
  expect(JSON.parse(members.data())).toHaveProperty('folder')
  const other = { memberId: 'other', isLeader: true, data: '{"folder":"host:/state"}', parts: [] }
  expect(members.assigned([other], 'own')).toMatchObject([{ directory: 'host:/state' }])
})
