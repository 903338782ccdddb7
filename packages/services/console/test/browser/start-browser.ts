import { execFileSync } from 'node:child_process'
import { type Browser, chromium } from 'playwright-core'

/** Starts the local Chromium, from the environment variable `CHROMIUM` or from the PATH. */
export function startBrowser(): Promise<Browser> {
  const executablePath = process.env['CHROMIUM'] ?? execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim()
  const args = ['--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync']
  return chromium.launch({ executablePath, args: [...args, '--no-first-run'] })
}
