import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Client } from '@millrace/client'
import { expect, test } from 'vitest'
import { checkGroups } from '../../src/lag-causes.ts'

test.each([
  [{}, 'ok'],
  [{ unmonitored: 2 }, 'warning'],
  [{ unloadedPartitions: 1 }, 'warning'],
])('doctor says that no group has stopped only if it has seen all of them (%o)', async (gaps, severity) => {
  await using server = createServer((_, response) => response.end(JSON.stringify({ groups: [], ...gaps })))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const client = { admin: { groups: { list: async () => [] }, listTopics: async () => [] } } as unknown as Client
  const nodes = [{ node: 1, url, access: { tls: null, authorization: null } }]
  expect(await checkGroups(client, nodes, { readsKeys: false })).toMatchObject([{ severity }])
})
