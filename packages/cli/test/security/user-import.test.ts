import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createTestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import { connectTo, run } from '../command.ts'

// These lines mimic a metadata dump of Apache Kafka 4.3.1. The tests tell passwords apart by their iteration count.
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
const FIRST = segment(0, set('ann'), set('bob'), set('cyd'))
const SECOND = segment(3, remove('cyd'), set('ann', 5_000), remove('bob'), set('dörte'))

it('a second import names the users that the source has removed since the first', async () => {
  await using cluster = await createTestCluster()
  const directory = mkdtempSync(join(tmpdir(), 'millrace-dump-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const takeOver = (text: readonly string[]) => {
    writeFileSync(join(directory, 'users.txt'), text.join('\n'))
    return run(['user', 'import', join(directory, 'users.txt'), ...connectTo(cluster)])
  }
  expect((await takeOver(FIRST)).stdout).toBe('Took over 3 users: ann, bob, cyd\n')
  const { stdout, stderr } = await takeOver([...FIRST, ...SECOND])
  expect(stdout).toBe('Took over 2 users: ann, dörte\n')
  expect(stderr).toMatch(/^bob was removed at the source, but can still authenticate here.*\ncyd was removed/)
})
