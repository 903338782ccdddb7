// In this repository the packages are TypeScript, which jest cannot load without a transformer.
const { stripTypeScriptTypes } = require('node:module')

module.exports = { process: (source) => ({ code: stripTypeScriptTypes(source) }) }
