import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { expect, it, onTestFinished } from 'vitest'
import { missingMounts } from '../src/missing-mounts.ts'

it.skipIf(process.platform === 'win32')('finds the listed mount points above a directory that are not mounted', () => {
  const root = realpathSync(mkdtempSync(`${tmpdir()}/mounts-`))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const tables = { expected: `${root}/fstab`, mounted: `${root}/mounts` }
  const lines = [`UUID=1 ${root}/disk\\0401/ xfs nofail`, `UUID=2\t${root}/up xfs rw`, `#UUID=3 ${root}/old xfs rw`]
  writeFileSync(tables.expected, lines.join('\n'))
  mkdirSync(`${root}/disk 1`)
  symlinkSync(`${root}/disk 1`, `${root}/link`)
  const missing = (path: string): string[] => missingMounts([`${root}/${path}`], tables)
  expect(missing('disk 1')).toEqual([])
  writeFileSync(tables.mounted, `/dev/a / ext4 rw\n/dev/b ${root}/up xfs rw\n`)
  for (const path of ['disk 1', 'disk 1/data', 'link/data']) expect(missing(path)).toEqual([`${root}/disk 1`])
  for (const path of ['disk 10', 'up/data', 'old']) expect(missing(path)).toEqual([])
})
