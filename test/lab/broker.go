package lab

import (
	"context"
	"errors"
	"net/http"
)

const rbacGroup = "rbac.authorization.k8s.io"

// BrokerUser is the user name of the service account of CreateBroker.
const BrokerUser = "system:serviceaccount:default:broker"

// CreateBroker creates the service account broker in the namespace default,
// which may only impersonate users and groups, and returns its token, which is
// valid for at least an hour.
func (l *Lab) CreateBroker(ctx context.Context) (token string, err error) {
	if err := l.CreateServiceAccount(ctx, "broker"); err != nil {
		return "", err
	}
	err = l.Create(ctx, "/apis/"+rbacGroup+"/v1/clusterroles", object{
		"metadata": object{"name": "broker"},
		"rules":    []object{{"apiGroups": []string{""}, "resources": []string{"users", "groups"}, "verbs": []string{"impersonate"}}},
	})
	if err != nil {
		return "", err
	}
	if err := l.bind(ctx, "broker", serviceAccount("broker")); err != nil {
		return "", err
	}
	return l.ServiceAccountToken(ctx, "broker")
}

// CreateOwner creates a service account that may do everything in one namespace and
// nothing elsewhere, and returns its token.
func (l *Lab) CreateOwner(ctx context.Context, namespace, name string) (token string, err error) {
	if err := l.CreateServiceAccount(ctx, name); err != nil {
		return "", err
	}
	err = l.Create(ctx, "/apis/"+rbacGroup+"/v1/namespaces/"+namespace+"/rolebindings", object{
		"metadata": object{"name": name},
		"roleRef":  object{"apiGroup": rbacGroup, "kind": "ClusterRole", "name": "cluster-admin"},
		"subjects": []subject{serviceAccount(name)},
	})
	if err != nil {
		return "", err
	}
	return l.ServiceAccountToken(ctx, name)
}

// CreateServiceAccount creates a service account in the namespace default and
// grants it cluster roles in all namespaces.
func (l *Lab) CreateServiceAccount(ctx context.Context, name string, clusterRoles ...string) error {
	err := l.Create(ctx, "/api/v1/namespaces/default/serviceaccounts", object{"metadata": object{"name": name}})
	if err != nil {
		return err
	}
	for _, role := range clusterRoles {
		if err := l.bind(ctx, role, serviceAccount(name)); err != nil {
			return err
		}
	}
	return nil
}

// BindGroup grants a cluster role to a group in all namespaces. See
// User.ClusterRoles for roles that have an effect.
func (l *Lab) BindGroup(ctx context.Context, group, clusterRole string) error {
	return l.bind(ctx, clusterRole, subject{APIGroup: rbacGroup, Kind: "Group", Name: group})
}

// subject is the user, group or service account that a role is granted to.
type subject struct {
	APIGroup  string `json:"apiGroup,omitempty"`
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

func serviceAccount(name string) subject {
	return subject{Kind: "ServiceAccount", Namespace: "default", Name: name}
}

// bind grants a cluster role to a subject in all namespaces.
func (l *Lab) bind(ctx context.Context, role string, to subject) error {
	return l.Create(ctx, "/apis/"+rbacGroup+"/v1/clusterrolebindings", object{
		"metadata": object{"name": "lab:" + to.Kind + ":" + to.Name + ":" + role},
		"roleRef":  object{"apiGroup": rbacGroup, "kind": "ClusterRole", "name": role},
		"subjects": []subject{to},
	})
}

// ServiceAccountToken requests a token for a service account, which may not be
// known to every server yet.
func (l *Lab) ServiceAccountToken(ctx context.Context, name string) (string, error) {
	request := object{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": object{"expirationSeconds": 3600 * 4}}
	for {
		var answer struct{ Status struct{ Token string } }
		err := l.Do(ctx, http.MethodPost, "/api/v1/namespaces/default/serviceaccounts/"+name+"/token", request, &answer)
		var status *StatusError
		if err == nil || !errors.As(err, &status) || status.Code != http.StatusNotFound || pause(ctx, pollInterval) != nil {
			return answer.Status.Token, err
		}
	}
}
