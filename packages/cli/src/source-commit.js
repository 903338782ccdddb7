// This file is JavaScript because the build script imports it, and that script may run on a Node version without
// TypeScript support.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

/** `git archive` replaces this placeholder with the commit, as `.gitattributes` tells it to. */
const ARCHIVED = '$Format:%H$'

/** Returns the abbreviated commit of these sources, or "unknown" if they were copied without their repository. */
export function findSourceCommit() {
  // Without --git-dir, git would report the commit of any enclosing repository that the sources were copied into.
  const args = ['--git-dir', join(import.meta.dirname, '../../../.git'), 'rev-parse', 'HEAD']
  const commit = ARCHIVED.startsWith('$') ? spawnSync('git', args, { encoding: 'utf8' }).stdout : ARCHIVED
  return /^[0-9a-f]{9}/.exec(commit ?? '')?.[0] ?? 'unknown'
}
