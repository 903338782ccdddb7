import { createRequire } from 'node:module'
import type { Plugin } from 'rolldown'

/**
 * Packages that are loaded on first use instead of being imported. This lets users bundle a program that uses the
 * client, the test cluster or streams without extra bundler options. Most of these packages contain native code, which
 * bundlers such as esbuild cannot inline. The gRPC packages are listed because they are large and needed only for
 * traffic between nodes.
 */
const LAZY: ReadonlySet<string> = new Set([
  '@grpc/grpc-js',
  '@grpc/proto-loader',
  '@node-rs/crc32',
  'classic-level',
  'level',
  'lz4-napi',
  'snappy',
])
const PREFIX = '\0lazy:'

/**
 * Returns the packages that `code` loads lazily. They must be listed as dependencies although no import statement
 * mentions them.
 */
export function findLazyPackages(code: string): readonly string[] {
  // The bundler may add a suffix such as `$1` to avoid name collisions.
  return Array.from(code.matchAll(/\blazyPackage(?:\$\d+)?\("([^"]+)"\)/g), ([, name = '']) => name)
}

/** Replaces imports of the `LAZY` packages with values that load the package on first use. */
export function lazyPackages(root: string): Plugin {
  const require = createRequire(`${root}/package.json`)
  return {
    name: 'lazy-packages',
    resolveId: (specifier) => (LAZY.has(specifier) ? PREFIX + specifier : null),
    load(id) {
      if (!id.startsWith(PREFIX)) return null
      const name = id.slice(PREFIX.length)
      const names = Object.keys(require(name) as object).filter(
        (key) => /^[A-Za-z_$][\w$]*$/.test(key) && key !== 'default',
      )
      return [
        'import { createRequire } from "node:module"',
        LAZY_PACKAGE,
        `const lazy = lazyPackage(${JSON.stringify(name)})`,
        ...names.map((key) => `export const ${key} = /* @__PURE__ */ lazy((all) => all["${key}"])`),
        'export default /* @__PURE__ */ lazy((all) => all)',
      ].join('\n')
    },
  }
}

const LAZY_PACKAGE = `
function lazyPackage(specifier) {
  let loaded
  const load = () => {
    try {
      return (loaded ??= createRequire(import.meta.url)(specifier))
    } catch (cause) {
      if (!String(cause?.message).includes("'" + specifier + "'")) throw cause
      const fix = 'A bundle does not contain it: run "npm install ' + specifier + '" where the program runs.'
      const error = new Error("The package " + specifier + " is not installed. " + fix, { cause })
      throw Object.assign(error, { code: "MODULE_NOT_FOUND" })
    }
  }
  return (pick) =>
    new Proxy(function () {}, {
      apply: (_, self, args) => Reflect.apply(pick(load()), self, args),
      construct: (_, args) => Reflect.construct(pick(load()), args),
      get: (_, key) => pick(load())[key],
    })
}`

/** Creates a plugin that applies `change` to every file whose code matches `filter`. */
function inPlace(name: string, change: (code: string) => string, filter: string | RegExp): Plugin {
  return {
    name,
    transform: { filter: { code: filter }, handler: (code) => change(code) },
  }
}

const MODULE_URL = '(import.meta.url ?? process.getBuiltinModule("node:url").pathToFileURL(__filename).href)'

/** Replaces `import.meta.url`, because `import.meta` is empty in a program that is bundled as CommonJS. */
export function moduleUrl(): Plugin {
  return inPlace('module-url', (code) => code.replaceAll('import.meta.url', MODULE_URL), 'import.meta.url')
}

const NODE_MODULES = /^import \{([^}]+)\} from (['"])node:(module|zlib)\2;?$/gm

/**
 * Rewrites named imports from `node:module` and `node:zlib` as default imports with destructuring. Old Node versions
 * lack some of the names, so a named import would fail with a SyntaxError before the package could report which Node
 * version it needs.
 */
export function readableImports(): Plugin {
  const readable = (_: string, names: string, _quote: string, module: string): string => {
    const values = names.replaceAll(/\btype [^,\n]+,?/g, '').replaceAll(' as ', ': ')
    return `import ${module}$ from "node:${module}"; const {${values}} = ${module}$`
  }
  return inPlace('readable-imports', (code) => code.replaceAll(NODE_MODULES, readable), /node:(?:module|zlib)/)
}

/**
 * A shim in `dist` that every ES module imports first. If the user's program was bundled as an ES module, the shim
 * provides the global `require` that CommonJS libraries need. In any other program it does nothing.
 */
export const BUNDLED_REQUIRE = {
  file: 'bundled-require.js',
  code: `// Libraries such as avsc and fastify are CommonJS, and require Node's own modules. In an ES module that esbuild has bundled, their "require" throws
// unless there is a global one. Only such a program gets one here.
import { createRequire } from "node:module"

if (typeof require === "function") {
  try {
    require("node:module")
  } catch {
    globalThis.require ??= createRequire(import.meta.url)
  }
}
`,
} as const
