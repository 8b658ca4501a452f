// A certified provider of OpenID Connect on loopback, and a broker that accepts its tokens.
import {generateKeyPairSync} from 'node:crypto';
import {readFileSync, writeFileSync} from 'node:fs';
import {createServer} from 'node:https';
import {join} from 'node:path';
import {pathToFileURL} from 'node:url';

import {portOf} from './cluster.js';
import {load} from './harness.js';

export const AUDIENCE = 'urn:kafka';
const SECRET = 'a secret: 100% & more';
/** Its pages load nothing from elsewhere, unlike those that come with the provider. */
const page = (/** @type {string} */ body) => `<!doctype html><title>Provider</title>${body}`;

export class Provider {
  server = createServer();
  issuer = '';
  /** @type {Record<string, string[]>} By user. */
  groups = {};
  tokenSeconds = 600;
  /** @type {string[]} The successful requests for tokens, by their grant type, and revocations. */
  events = [];

  /** @param {string} origin The console's. */
  async serve(origin) {
    const {default: Library} = await import(pathToFileURL(load.resolve('oidc-provider')).href);
    /** @type {Record<string, (context: any, value: any) => unknown>} */
    const hooks = {
      findAccount: (_, accountId) => ({accountId, claims: () => ({sub: accountId, email: `${accountId}@example.org`})}),
      extraTokenClaims: (_, token) => ({groups: this.groups[token.accountId]}),
      renderError: (context, details) => (context.body = details),
      logoutSource: (context, form) => (context.body = page(`${form}<button form="op.logoutForm" name="logout" value="yes">Sign out</button>`)),
    };
    const provider = new Library(this.issuer, {
      ...hooks,
      clients: [{client_id: 'console', client_secret: SECRET, grant_types: ['authorization_code', 'refresh_token'],
        redirect_uris: [`${origin}/console/signed-in`], post_logout_redirect_uris: [`${origin}/console/`]}],
      jwks: {keys: [generateKeyPairSync('rsa', {modulusLength: 2048}).privateKey.export({format: 'jwk'})]},
      cookies: {keys: ['of a test']}, claims: {email: ['email']}, pkce: {required: () => true},
      issueRefreshToken: () => true, rotateRefreshToken: true,
      ttl: {AccessToken: () => this.tokenSeconds, IdToken: 600, RefreshToken: 600, Interaction: 600, Session: 600, Grant: 600},
      features: {
        devInteractions: {enabled: false}, revocation: {enabled: true}, rpInitiatedLogout: {logoutSource: hooks.logoutSource},
        resourceIndicators: {getResourceServerInfo: () => ({scope: '', accessTokenFormat: 'jwt'})},
      },
    });
    provider.on('grant.success', (/** @type {any} */ context) => this.events.push(context.oidc.params.grant_type));
    provider.on('refresh_token.destroyed', () => this.events.push('revocation'));
    const answer = provider.callback();
    this.server.on('request', async (request, response) => {
      const {pathname, searchParams} = new URL(request.url ?? '', this.issuer);
      if (!pathname.startsWith('/interaction/')) return answer(request, response);
      const accountId = searchParams.get('account');
      if (accountId === null) return response.setHeader('Content-Type', 'text/html').end(page('<form><input name="account" aria-label="Account"></form>'));
      if (!this.groups[accountId]) return provider.interactionFinished(request, response, {error: 'access_denied'});
      const grant = new provider.Grant({accountId, clientId: 'console'});
      grant.addOIDCScope('openid email');
      return provider.interactionFinished(request, response, {login: {accountId}, consent: {grantId: await grant.save()}});
    });
  }
}

/**
 * Restarts the node of `taffrail up --secure` with the settings of the manual.
 * @param {import('./harness.js').Run} run
 */
export async function startWithProvider(run) {
  const provider = new Provider();
  provider.issuer = `https://127.0.0.1:${await portOf(provider.server)}`;
  const cluster = await run.cluster('sign-on', {secure: true, nodes: 1});
  const pem = readFileSync(join(cluster.directory, 'node-1/node.pem'));
  provider.server.setSecureContext({cert: pem, key: pem});
  await provider.serve(cluster.url);
  const secretFile = join(cluster.directory, 'node-1/client.secret');
  writeFileSync(secretFile, `${SECRET}\n`, {mode: 0o600});
  await cluster.restartWith(`
    [oauth]
    issuer = "${provider.issuer}"
    audiences = ["${AUDIENCE}"]
    keys = "${provider.issuer}/jwks"
    trusted = "../ca.pem"
    groups_claim = "groups"
    clock_skew_ms = 0
    [gateway.sso]
    issuer = "${provider.issuer}"
    client_id = "console"
    client_secret_file = "client.secret"
    trusted = "../ca.pem"
    scopes = ["email"]
    parameters = ["resource=${AUDIENCE}"]`);
  return {provider, cluster, secretFile};
}
