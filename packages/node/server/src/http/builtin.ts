// Avoid importing `node:http`. An import evaluates all its exports, and `WebSocket` loads undici, which costs a tenth
// of a node's startup CPU time.
export const { createServer, request } = process.getBuiltinModule('node:http')
