import { gauge, type Exposition } from './text/exposition.ts'

/** The commit hash, which the build substitutes. A CLI that runs from source defines this identifier at startup. */
declare const MILLRACE_COMMIT: string | undefined

/** The version of Millrace. `npm version` copies it from the root's `package.json`. */
export const VERSION: string = '0.5.0'

/**
 * The abbreviated commit hash of this build. It is "unknown" in tests and the simulator, which import the sources
 * directly.
 */
export const COMMIT: string = typeof MILLRACE_COMMIT === 'string' ? MILLRACE_COMMIT : 'unknown'

/** Adds the metric that tells which version a process runs. */
export function addBuildInfo(into: Exposition): void {
  const help = 'Always 1. The labels have the version and the commit of Millrace.'
  into.add(gauge('millrace_build_info', ['version', 'commit'], help), [VERSION, COMMIT], 1)
}
