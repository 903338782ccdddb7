import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Plugin } from 'rolldown'

/** A bundler plugin that embeds the git commit hash in the code, where it is exported as `COMMIT`. */
export function commitStamp(root: string): Plugin {
  return {
    name: 'commit-stamp',
    async options(options) {
      const define = { ...options.transform?.define, MILLRACE_COMMIT: JSON.stringify(await findCommit(root)) }
      return { ...options, transform: { ...options.transform, define } }
    },
  }
}

/**
 * Returns the commit being built. If the commit cannot be detected, as in a Docker build context, falls back to the
 * SOURCE_COMMIT environment variable.
 */
async function findCommit(root: string): Promise<string> {
  const finder = pathToFileURL(join(root, 'packages/cli/src/source-commit.js')).href
  const commit = ((await import(finder)) as { findSourceCommit(): string }).findSourceCommit()
  return commit === 'unknown' ? process.env['SOURCE_COMMIT']?.slice(0, 9) || commit : commit
}
