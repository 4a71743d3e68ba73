// An OpenID provider on loopback, which gives the client `ana` access tokens for the audience `shop`.
//   node server.js PORT FOLDER    FOLDER has server.crt, server.key, and keys.json, whose first key signs
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import process from 'node:process';
import Provider from 'oidc-provider';

const [port, folder] = process.argv.slice(2);
const read = (name) => readFileSync(`${folder}/${name}`, 'utf8');

const provider = new Provider(`https://127.0.0.1:${port}`, {
  jwks: JSON.parse(read('keys.json')),
  clients: [{ client_id: 'ana', client_secret: 'secret', grant_types: ['client_credentials'], redirect_uris: [], response_types: [] }],
  features: {
    devInteractions: { enabled: false },
    clientCredentials: { enabled: true },
    resourceIndicators: {
      defaultResource: () => 'urn:shop',
      getResourceServerInfo: () => ({ audience: 'shop', scope: '', accessTokenFormat: 'jwt' }),
    },
  },
  ttl: { ClientCredentials: 600 },
});

const tls = { cert: read('server.crt'), key: read('server.key') };
createServer(tls, provider.callback()).listen(Number(port), '127.0.0.1');
