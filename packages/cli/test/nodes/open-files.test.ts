import { expect, it } from 'vitest'
import { maxConnections, openFilesPerDirectory } from '../../src/open-files.ts'

it.each([
  ['1024', 20_000, 1, 1024],
  ['20000', 20_000, 1, 5000],
  ['20000', 2000, 3, 3000],
  ['65536', 20_000, 1, 22_768],
  ['65536', 40_000, 1, 16_384],
  ['1048576', 20_000, 2, 16_384],
  ['unknown', 20_000, 1, 1024],
])(
  'with %s descriptors and %i connections, each of %i log directories keeps %i segments open',
  (soft, connections, directories, files) => {
    const limits = `Max processes             96000      96000      processes\nMax open files            ${soft}      1048576    files\n`
    expect(openFilesPerDirectory(limits, directories, connections)).toBe(files)
  },
)

it.each([
  [{}, 40_000],
  [{ 'max.connections': '50000' }, 100_000],
  [{ 'listener.name.tools.max.connections': '100' }, 20_100],
])('two listeners with %o reserve %i descriptors', (settings, connections) => {
  expect(maxConnections(['CLIENTS', 'TOOLS'], new Map(Object.entries(settings)))).toBe(connections)
})
