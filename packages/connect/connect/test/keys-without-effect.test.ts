import { expect, it } from 'vitest'
import type { SourceConnector } from '../src/connector.ts'
import { keysWithoutEffect } from '../src/settings/common-keys.ts'

const connector: SourceConnector = {
  kind: 'source',
  name: 'any',
  version: '1',
  config: { url: { type: 'STRING', doc: '' }, old: { type: 'STRING', doc: '', ignored: true } },
  hasKey: (key) => key.startsWith('mask.'),
  createTask: () => ({ poll: async () => [] }),
}

it("names a connector's ignored and unknown settings", () => {
  const used = { name: 'one', url: 'x', 'mask.8': 'name', 'transforms.key.type': 'ValueToKey' }
  expect(keysWithoutEffect(connector, { ...used, old: 'x', uri: 'x' })).toEqual(['old', 'uri'])
  const { hasKey: _, ...simple } = connector
  expect(keysWithoutEffect(simple, used)).toEqual(['mask.8'])
})
