// Makes the tarballs of all packages that users install: `node scripts/pack.ts DIR`.
import { execFileSync, execSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { PackageBuilder } from './public-packages.ts'

const USAGE = `The tarballs are made together. Run this in the root of the repository, with the directory for them:
  npm run pack:packages -- DIR
`

async function pack(target: string): Promise<void> {
  mkdirSync(target, { recursive: true })
  const work = mkdtempSync(join(tmpdir(), 'millrace-packages-'))
  const builder = new PackageBuilder(dirname(dirname(fileURLToPath(import.meta.url))))
  try {
    const directories = await builder.all(work)
    const args = ['pack', ...directories, '--pack-destination', target, '--ignore-scripts', '--loglevel', 'error']
    // On Windows, npm is a batch file that needs a shell, so the arguments must be quoted by hand.
    const names =
      process.platform === 'win32'
        ? execSync(`npm ${args.map((arg) => `"${arg}"`).join(' ')}`, { encoding: 'utf8' })
        : execFileSync('npm', args, { encoding: 'utf8' })
    for (const name of names.trim().split('\n')) process.stdout.write(`${join(target, name)}\n`)
  } finally {
    builder.close()
    rmSync(work, { recursive: true, force: true })
  }
}

const target = process.argv[2]
if (target === undefined) {
  // Each package's `prepack` hook runs this script without a target. Fail in that case, so that a plain `npm pack`
  // cannot pack unbuilt sources.
  process.stderr.write(USAGE)
  process.exitCode = 2
} else await pack(resolve(target))
