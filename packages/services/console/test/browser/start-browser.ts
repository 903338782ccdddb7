import { execFileSync } from 'node:child_process'
import { type Browser, chromium } from 'playwright-core'

/** The Chromium of this machine: `CHROMIUM`, or the one on the path. */
export function startBrowser(): Promise<Browser> {
  const executablePath = process.env['CHROMIUM'] ?? execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim()
  const args = ['--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync']
  return chromium.launch({ executablePath, args: [...args, '--no-first-run'] })
}
