// Load `node:http` without `import`. An import evaluates all of the module's exports, including `WebSocket`, which
// loads undici. That would cost a tenth of a node's startup CPU time.
export const { createServer, request } = process.getBuiltinModule('node:http')
