import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'

const RETRY_DELAYS_MS = [10_000, 60_000]
const TIMEOUT_MS = 20 * 60_000

/**
 * Runs `npm install` with retries. npm itself does not retry after an interrupted download, or when a new release
 * depends on a package that is still being published. Reports npm's reason for every failure, even under
 * `npm --silent`.
 */
export async function npmInstall(
  args: readonly string[],
  options: { readonly cwd: string; readonly env?: NodeJS.ProcessEnv },
): Promise<void> {
  const install = ['install', '--no-audit', '--no-fund', '--loglevel=error', ...args]
  const all = { ...options, timeout: TIMEOUT_MS, shell: process.platform === 'win32' }
  for (let attempt = 0; ; attempt++)
    try {
      await promisify(execFile)('npm', attempt === 0 ? install : [...install, '--prefer-online'], all)
      return
    } catch (error) {
      const delayMs = RETRY_DELAYS_MS[attempt]
      if (delayMs === undefined) throw error
      process.stderr.write(`${(error as Error).message}\nRetrying in ${delayMs / 1000} s.\n`)
      await sleep(delayMs)
    }
}
