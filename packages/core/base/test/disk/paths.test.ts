import { expect, it } from 'vitest'
import { baseName, parentPath, parseProperties, propertyText } from '../../src/index.ts'

it.each([
  ['/var/data/', '/var', 'data'],
  ['/data', '/', 'data'],
  ['/', '/', ''],
  ['data', '.', 'data'],
  ['.', '.', '.'],
  ['/var/a\\b', '/var', 'a\\b'],
  ['C:\\my data\\orders-0\\', 'C:\\my data', 'orders-0'],
  ['C:\\data\\n1/orders-0', 'C:\\data\\n1', 'orders-0'],
  ['C:\\data', 'C:\\', 'data'],
  ['c:/data', 'c:/', 'data'],
  ['C:\\', 'C:\\', ''],
  ['\\\\server\\share\\data', '\\\\server\\share\\', 'data'],
  ['\\\\server\\share', '\\\\server\\share', ''],
])('%s is in the folder %s', (path, parent, name) => {
  expect([parentPath(path), baseName(path)]).toEqual([parent, name])
})

it.each(['C:\\new\\table\\u0041', '\\\\server\\share\\', 'two\r\nlines'])(
  '%j is read from a properties file as it was written',
  (value) => {
    expect(parseProperties(`log.dirs=${propertyText(value)}\nnext=1`).map((property) => property.value)).toEqual([
      value,
      '1',
    ])
  },
)
