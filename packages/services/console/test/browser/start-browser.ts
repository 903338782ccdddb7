import { spawnSync } from 'node:child_process'
import { type Browser, chromium } from 'playwright-core'

/** The local Chromium, from the environment variable `CHROMIUM` or from the PATH. */
const executablePath =
  process.env['CHROMIUM'] ?? spawnSync('which', ['chromium'], { encoding: 'utf8' }).stdout?.trim() ?? ''

export const HAS_BROWSER = executablePath !== ''

export function startBrowser(): Promise<Browser> {
  const args = ['--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync']
  return chromium.launch({ executablePath, args: [...args, '--no-first-run'] })
}
