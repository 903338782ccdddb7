// An `import` of `node:http` reads all its exports, and `WebSocket` then loads undici: a tenth of the CPU time that a node needs to start.
export const { createServer, request } = process.getBuiltinModule('node:http')
