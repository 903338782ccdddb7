// A hook that `npm version` runs between updating the root package.json and creating the commit.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../workspace.ts'
import { findStaleCopies } from './version-copies.ts'

for (const [path, text] of findStaleCopies(ROOT)) {
  writeFileSync(join(ROOT, path), text)
  execFileSync('git', ['add', path], { cwd: ROOT })
  process.stdout.write(`Updated the version in ${path}\n`)
}
