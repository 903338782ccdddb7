import { expect, test } from 'vitest'
import { encodeBatch, readRecords } from '../src/index.ts'

test('a header key is never confused with a similar previous key', () => {
  const keys = ['id', 'id', 'ie', 'jd', 'i', '', '', 'id.', 'Ã©', 'é', 'é', 'ab', 'x'.repeat(65), 'x'.repeat(65), 'ab']
  const headers = keys.map((key) => ({ key, value: null }))
  const [record] = readRecords(encodeBatch([{ timestamp: 0, key: null, value: null, headers }]), 0)
  expect(record?.headers.map(({ key }) => key)).toEqual(keys)
})
