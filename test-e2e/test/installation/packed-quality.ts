// The part of `installation.test.ts` that checks the tarballs' metadata and contents without running them.
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { runProgram } from '../../../packages/node/testing/test/run-program.ts'
import { readManifest, ROOT, workspacePackages } from '../../../scripts/workspace.ts'
import { npmInstall } from '../../src/harness/npm-install.ts'

/** The linter versions are pinned, so that a new rule does not fail an unrelated change. */
const LINTERS = ['publint@0.3.25', '@arethetypeswrong/cli@0.18.5']

/** The manifests of the published packages. */
const PUBLISHED = [
  readManifest(ROOT),
  ...Array.from(workspacePackages(ROOT).values(), ({ manifest }) => manifest),
].filter((manifest) => manifest.private !== true)

/** Returns the notices, and the licenses of bundled libraries, that a tarball lacks. */
function missingLicenses(tarball: string): string[] {
  const tar = (...args: string[]): string => execFileSync('tar', args, { encoding: 'utf8', maxBuffer: 1 << 28 })
  const files = tar('-tf', tarball).trim().split('\n')
  const read = (pattern: RegExp): string => tar('-xOf', tarball, ...files.filter((file) => pattern.test(file)))
  // The bundler marks where each source file begins, except in the console's minified script.
  const marks = read(/\.c?js$/).matchAll(/^\/\/ \S*node_modules\/((?:@[^/]+\/)?[^/]+)/gm)
  const bundled = new Set(Array.from(marks, ([, library = '']) => library))
  if (files.includes('package/dist/assets/console.js')) bundled.add('idiomorph')
  const licensed = Array.from(read(/LICENSE/).matchAll(/^(\S+) \d\S* \(/gm), ([, library]) => library)
  const notices = ['LICENSE', 'NOTICE'].filter((file) => !files.includes(`package/${file}`))
  return [...notices, ...[...bundled].filter((library) => !licensed.includes(library))]
}

/** Defines the tests. `directory` must not exist yet, and `tarballs` resolves with the tarball directory. */
export function testPackedQuality(directory: string, tarballs: () => Promise<string>, timeoutMs: number): void {
  const lint = (name: string, ...args: string[]) => runProgram(directory, [join('node_modules', '.bin', name), ...args])

  beforeAll(async () => {
    mkdirSync(directory)
    writeFileSync(join(directory, 'package.json'), '{}')
    await Promise.all([npmInstall(['--ignore-scripts', ...LINTERS], { cwd: directory }), tarballs()])
  }, timeoutMs)

  describe.each(PUBLISHED)('$name', ({ name, version }) => {
    const tarball = async () => join(await tarballs(), `${name.replace('@', '').replace('/', '-')}-${version}.tgz`)

    it('passes publint', async () => {
      const result = await lint('publint', 'run', await tarball(), '--strict')
      expect(result).toEqual({ code: 0, output: expect.not.stringMatching(/Errors|Warnings/) as string })
    })

    it('has the right types in every module resolution', async () => {
      const result = await lint('attw', await tarball(), '--no-definitely-typed')
      expect(result).toEqual({ code: 0, output: expect.stringContaining('No problems found') as string })
    })

    it('has our license and notice, and the license of each library that it bundles', async () => {
      expect(missingLicenses(await tarball())).toEqual([])
    })

    it('has a README with its install command and without relative links', async () => {
      const readme = execFileSync('tar', ['-xOf', await tarball(), 'package/README.md'], { encoding: 'utf8' })
      expect(readme).toMatch(new RegExp(`^npm install .*${name}\\s`, 'm'))
      expect(readme).not.toMatch(/\]\((?!https?:|#)/)
    })
  })
}
