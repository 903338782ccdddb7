import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, it } from 'vitest'
import { readDump } from '../src/index.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-dump-'))
afterAll(() => rmSync(directory, { recursive: true }))

// These lines have the format that Apache Kafka 4.3.1 prints. The tests tell passwords apart by their iteration count.
const KEY = Buffer.alloc(32, 7).toString('base64')
const set = (name: string, iterations = 4_096): string =>
  `payload: {"type":"USER_SCRAM_CREDENTIAL_RECORD","version":0,"data":{"name":"${name}","mechanism":1,"salt":"${KEY}","storedKey":"${KEY}","serverKey":"${KEY}","iterations":${iterations}}}`
const remove = (name: string): string =>
  `payload: {"type":"REMOVE_USER_SCRAM_CREDENTIAL_RECORD","version":0,"data":{"name":"${name}","mechanism":1}}`
const lines = (start: number, records: readonly string[]): string[] =>
  records.map(
    (record, at) =>
      `| offset: ${start + at} CreateTime: 1 keySize: -1 valueSize: 8 sequence: -1 headerKeys: [] ${record}`,
  )
const segment = (start: number, ...records: string[]): string[] => [
  `Dumping ${start}.log`,
  `Log starting offset: ${start}`,
  ...lines(start, records),
]
const snapshot = (end: number, ...records: string[]): string[] => [
  `Dumping ${end}-1.checkpoint`,
  `Snapshot end offset: ${end}, epoch: 1`,
  ...lines(0, [...records, 'SnapshotFooter {"version":0}']),
]

const FIRST = segment(0, set('ann'), set('bob'), set('cyd'))
const SECOND = segment(3, remove('cyd'), set('ann', 5_000), remove('bob'), set('dörte'))
const OLD = snapshot(3, set('ann'), set('bob'), set('cyd'))
const NEW = snapshot(4, set('ann'), set('bob'))

function saved(content: string | Buffer): string {
  const file = join(directory, 'users.txt')
  writeFileSync(file, content)
  return file
}

async function usersIn(content: string | Buffer): Promise<string[]> {
  return (await readDump(saved(content))).credentials.map(({ user, iterations }) => `${user} ${iterations}`)
}

it.for([
  ['the snapshot first', [NEW, FIRST, SECOND]],
  ['the snapshots last', [FIRST, SECOND, NEW, OLD]],
  ['the segments in the wrong order', [SECOND, FIRST]],
  ['the oldest segment deleted', [NEW, SECOND]],
] as const)('a dump with %s gives the last passwords, and no removed user', async ([, parts]) => {
  expect(await usersIn(parts.flat().join('\n'))).toEqual(['ann 5000', 'dörte 4096'])
})

const WINDOWS = `\uFEFF${[...FIRST, ...SECOND].join('\r\n')}\r\n`

it.for([
  ['UTF-8', Buffer.from(WINDOWS)],
  ['UTF-16', Buffer.from(WINDOWS, 'utf16le')],
  ['big-endian UTF-16', Buffer.from(WINDOWS, 'utf16le').swap16()],
] as const)('a dump that Windows has saved in %s is read', async ([, bytes]) => {
  expect(await usersIn(bytes)).toEqual(['ann 5000', 'dörte 4096'])
})

it.for([
  ['offsets 0 to 2 of the log are missing, and may have users', SECOND],
  ['it has only a snapshot, so later changes of users are missing', NEW],
  ['its snapshot is truncated', [...SECOND, ...NEW.slice(0, -1)]],
  ['line 6 is truncated', [...FIRST, ...lines(3, [set('eve').slice(0, -30)])]],
  ['its first lines are missing: give the whole text, not only the users', FIRST.slice(2)],
] as const)('a dump is refused if %s', async ([problem, text]) => {
  await expect(usersIn(text.join('\n'))).rejects.toThrow(new RegExp(`users.txt cannot be used: ${problem}$`))
})

// Output captured from Apache Kafka 3.9.1.
const FROM_ZOOKEEPER =
  "Configs for user-principal 'alice@example.com' are SCRAM-SHA-512=salt=eL26qZQOlKwiXdhP9jkgPX0cUTZTAhH0JWhKdWhghjc=,stored_key=Oi7TozcT+A2vINHAp3zh7B5LCG9C2hCO0UXqzybbAxqxnKe1Ytan8THA1ezJMCBze1fcZwEKuEDaTwLL6ViG8A==,server_key=AwYXEFwJe+VByQ5Zo2koBFZMEZLkaqwoV2LMlR/VfOwqTGlIY4bRFQJOp3JEy1zpZoQxoAnud/uw6Q1Y29AVvw==,iterations=4096,SCRAM-SHA-256=salt=66RdCy4aun6EetZzB0Hye08P0BlI0UgefmWmQOfz+Ok=,stored_key=/0pBcMna+7AVLyth8WyOc3yUbfjOyXNjEunaHtSj+FE=,server_key=VeT9QrnsCYdW/b+jdXIQW+JSuyCrJ1cOhjmPtgmuACg=,iterations=4096"

it('users of a cluster with ZooKeeper keep their passwords', async () => {
  await using cluster = await createTestCluster({ users: { admin: 'admin-secret' } })
  const quotaOnly = "Configs for user-principal 'bob' are producer_byte_rate=1024"
  const { credentials } = await readDump(
    saved(`Warning: --zookeeper is deprecated\r\n${FROM_ZOOKEEPER}\r\n${quotaOnly}\r\n`),
  )
  expect(credentials).toHaveLength(2)
  for (const credential of credentials) {
    await cluster.client.admin.scram.import([credential])
    const sasl = { mechanism: credential.mechanism, username: 'alice@example.com', password: 'alice-secret' }
    await using alice = createClient({ bootstrap: cluster.bootstrap, tls: { ca: cluster.ca ?? '' }, sasl })
    expect((await alice.admin.describeCluster()).brokers).toHaveLength(1)
  }
})

it('a credential from ZooKeeper that is cut off is refused', async () => {
  await expect(usersIn(FROM_ZOOKEEPER.slice(0, -2))).rejects.toThrow('alice@example.com for SCRAM-SHA-256 is truncated')
})
