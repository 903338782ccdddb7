// Builds the `millrace` package in place, for git installs and the container image. Does nothing when npm runs it as
// `prepare` after an install in a checkout.
//
// The TypeScript build scripts are compiled first, because not every supported Node version can run TypeScript.
import { execFileSync } from 'node:child_process'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

const { npm_lifecycle_event: event, npm_package_resolved: packedFrom } = process.env
if (event !== 'prepare' || packedFrom !== undefined) {
  const root = dirname(dirname(fileURLToPath(import.meta.url)))
  const compiler = join(root, 'node_modules', 'typescript', 'bin', 'tsc')
  const compiled = join(root, '.cache', 'scripts')
  const args = [compiler, '-p', join(root, 'scripts', 'tsconfig.json'), '--outDir', compiled]
  execFileSync(process.execPath, args, { stdio: ['ignore', 2, 2] })
  const { PackageBuilder } = await import(pathToFileURL(join(compiled, 'public-packages.js')).href)
  const builder = new PackageBuilder(root)
  await builder.millrace(root)
  builder.close()
}
